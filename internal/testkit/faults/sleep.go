package faults

import (
	"testing"
	"time"
	"unsafe"
)

// This file imitates a machine that has slept. Its wall clock goes on in a sleep, and its monotonic clock stops.

// AddSleep returns at with its wall clock moved by d, and its monotonic clock unchanged. With the present time and a
// negative d, the result is a time that was read just before a sleep.
func AddSleep(t *testing.T, at time.Time, d time.Duration) time.Time {
	t.Helper()
	moved := at.Add(d)
	(*struct { // package time has no way to set the clocks apart
		wall      uint64
		monotonic time.Duration
	})(unsafe.Pointer(&moved)).monotonic -= d
	if moved.Sub(at) != 0 || moved.Round(0).Sub(at) != d {
		t.Fatalf("%v has no monotonic clock, or time.Time has another layout", at)
	}
	return moved
}
