package faketime

import (
	"sync/atomic"
	"time"
)

// Setting is the time of day that the command sees.
type Setting struct {
	// StartSeconds is the time at the command's first instruction, in seconds since 1970.
	StartSeconds int64
	// StepSeconds is how far the clock advances at a time. With 0 it runs smoothly.
	StepSeconds int64
}

// after returns what the clock shows when elapsed has passed since the start. With steps,
// it only shows whole steps, so that two runs read the same time.
func (s Setting) after(elapsed time.Duration) (seconds, nanos int64) {
	elapsed = max(elapsed, 0)
	whole := int64(elapsed / time.Second)
	if s.StepSeconds > 0 {
		return s.StartSeconds + whole - whole%s.StepSeconds, 0
	}
	return s.StartSeconds + whole, int64(elapsed % time.Second)
}

// simulatedClock is the running clock that the command sees. Several threads read it.
type simulatedClock struct {
	setting Setting
	made    time.Time
	start   atomic.Int64 // nanoseconds after made at which the command started
}

func newSimulatedClock(s Setting) *simulatedClock {
	return &simulatedClock{setting: s, made: time.Now()}
}

// begin records that the command starts now.
func (f *simulatedClock) begin() { f.start.Store(int64(time.Since(f.made))) }

func (f *simulatedClock) now() (seconds, nanos int64) {
	return f.setting.after(time.Since(f.made) - time.Duration(f.start.Load()))
}

// tick is how far a file's timestamp can lag behind the kernel's clock. The kernel stamps a file with the time of its
// last timer interrupt. The slowest kernels have a hundred such interrupts a second.
const tick = 10 * time.Millisecond

// ofFile converts a file's timestamp from the machine's clock to the simulated clock. now is the machine's current
// time. ok is false if the timestamp is before the command's start or after now; such timestamps are not converted. A
// timestamp always converts to the same result.
func (f *simulatedClock) ofFile(moment [2]int64, now time.Time) (shown [2]int64, ok bool) {
	began := f.made.Add(time.Duration(f.start.Load()))
	if moment[0] < began.Unix()-1 || moment[0] > now.Unix() || moment[1] < 0 || moment[1] >= second {
		return shown, false
	}
	at := time.Unix(moment[0], moment[1])
	elapsed := at.Sub(began) // compares times of day, because at has no monotonic reading
	if elapsed < -tick || at.After(now) {
		return shown, false
	}
	shown[0], shown[1] = f.setting.after(elapsed)
	return shown, true
}

const second = int64(time.Second)

// inMachineTime converts the deadline `wanted` from the simulated clock to the machine's clock, so that the remaining
// duration stays the same. shown and real are the current times of the two clocks. ok is false if wanted is not a valid
// time, which the kernel then refuses, or is too far away to matter.
func inMachineTime(wanted, shown, real [2]int64) (moment [2]int64, ok bool) {
	const farSeconds = 1 << 40 // thirty thousand years
	if wanted[0] < 0 || wanted[0] > farSeconds || wanted[1] < 0 || wanted[1] >= second {
		return moment, false
	}
	moment[0] = real[0] + wanted[0] - shown[0]
	moment[1] = real[1] + wanted[1] - shown[1]
	for moment[1] < 0 {
		moment[0], moment[1] = moment[0]-1, moment[1]+second
	}
	for moment[1] >= second {
		moment[0], moment[1] = moment[0]+1, moment[1]-second
	}
	if moment[0] < 0 { // the kernel has no times before 1970, and any past time ends the wait at once
		moment = [2]int64{}
	}
	return moment, true
}
