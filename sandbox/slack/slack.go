// Package slack sets how late the kernel may wake a thread that sleeps for a given time (timer slack,
// prctl(2)). Go's runtime has a thread that looks around every 20 µs for a while after anything has
// happened. In the many small processes of a farm on one machine this took a third of the processor
// time, and a longer slack takes nearly all of it away. Threads and programs inherit the slack from the
// thread that starts them, so what a worker starts for commands must get the usual one.
package slack

import (
	"errors"
	"os"
	"runtime"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// Usual is what the kernel gives every program.
	Usual = 50 * time.Microsecond
	// Node is for coordinators and workers, which wait for the network and disks.
	Node = time.Millisecond
	// Box is for the first processes of sandboxes, which only wait for commands.
	Box = 4 * time.Millisecond
)

// With calls start, which starts a program that is to have this slack. The calling thread has its own
// again afterwards. Some sandboxed kernels know no slack, and then there is none to set.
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

// All gives all threads of this process a slack, and so those that they make later. That takes the rights
// of root (CAP_SYS_NICE).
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
