// Package timerslack sets the timer slack of threads, which is how late the kernel may wake a sleeping thread (prctl(2)).
// After any activity, a thread of Go's runtime polls every 20 µs for a while. With a whole farm on one machine, that
// polling takes a third of the processor time, and a longer slack removes nearly all of it. Threads and programs
// inherit the slack, so a worker must restore the usual value for the commands that it starts.
package timerslack

import (
	"errors"
	"os"
	"runtime"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// Usual is the kernel's default timer slack.
	Usual = 50 * time.Microsecond
	// Node is the timer slack for coordinators and workers, which wait for the network and disks.
	Node = time.Millisecond
	// Box is the timer slack for the first processes of sandboxes, which only wait for commands.
	Box = 4 * time.Millisecond
)

// With calls start with the calling thread's timer slack changed, so that a program that start launches inherits the
// value. It then restores the thread's slack. On sandboxed kernels without timer slack, it only calls start.
func With(d time.Duration, start func() error) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if own, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0); err == nil && own != int(d) {
		_ = set(d)
		defer func() { _ = set(time.Duration(own)) }()
	}
	return start()
}

// Restore gives the calling thread the usual slack. The caller must be locked to its thread.
func Restore() { _ = set(Usual) }

func set(d time.Duration) error { return unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(d), 0, 0, 0) }

// All sets the timer slack of all threads of this process. Threads that are created later inherit it. It needs
// CAP_SYS_NICE.
func All(d time.Duration) error {
	threads, err := os.ReadDir("/proc/self/task")
	if err != nil {
		return err
	}
	var failures []error
	for _, t := range threads {
		err := os.WriteFile("/proc/"+t.Name()+"/timerslack_ns", []byte(strconv.FormatInt(int64(d), 10)), 0)
		if !errors.Is(err, os.ErrNotExist) { // the thread has ended
			failures = append(failures, err)
		}
	}
	return errors.Join(failures...)
}
