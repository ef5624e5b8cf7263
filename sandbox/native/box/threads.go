package box

import (
	"runtime"

	"golang.org/x/sys/unix"

	"gavel/sandbox/faketime"
)

// spareThreads is how many idle threads a single-use box creates before its command starts. On a busy machine the Go
// runtime would otherwise create one while the command runs. The command's processes would then get other PIDs than on
// other machines.
const spareThreads = 3

// startSpareThreads creates n idle threads, and waits until all threads that the Go runtime has decided to create exist. They may
// appear late, because a goroutine that is locked to its thread lets another thread create them. The wait is short,
// because a box also works without these threads.
func startSpareThreads(n int) {
	faketime.Settle(n)
	before := 0
	for range 200 {
		decided, _ := runtime.ThreadCreateProfile(nil)
		there := ownThreads.count() >= uint64(decided)+2 // a directory's two own links, and one for each thread
		if there && decided == before {
			return
		}
		before = decided
		_ = unix.Nanosleep(&unix.Timespec{Nsec: 50_000}, nil) // shorter if a signal comes
	}
}
