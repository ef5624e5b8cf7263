//go:build unix

package faults

import (
	"syscall"
	"testing"
)

// This file lets a test run code in a process that cannot open files. The limit holds for the whole process, so such a
// test must not be parallel.

// WithoutDescriptors calls f while each attempt to open a file fails with EMFILE.
func WithoutDescriptors(t *testing.T, f func()) {
	t.Helper()
	var usual syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &usual); err != nil {
		t.Fatal(err)
	}
	set := func(limit syscall.Rlimit) {
		if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
			t.Fatal(err)
		}
	}
	set(syscall.Rlimit{Max: usual.Max})
	defer set(usual)
	f()
}
