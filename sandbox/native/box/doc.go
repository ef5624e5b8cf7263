// Package box is the inside of a native sandbox. It implements the spawner, which starts sandboxes, and the box,
// which is a sandbox's first process. The box builds the sandbox, runs one or more commands, and reaps processes.
// It only executes Plans; the runner decides what a sandbox contains. A command never runs before every step of its
// Plan has succeeded and its privileges are dropped. No process outlives the first one.
//
// The package imports only the standard library, x/sys and small packages of sandbox, so that it fits in a small
// static binary that starts in a millisecond.
//
// There are two roles. A process recognises its role by argv[0]:
//
//	worker ──requests──▶ spawner ──clone+exec──▶ box (PID 1) ──fork──▶ command
//	   ▲                    │                        │
//	   └────── control ─────┴────────────────────────┘   one socket a box
//
// The spawner is a separate process because starting a process in a new user namespace
// copies the caller's page tables. For a worker with a heap of 2 GiB, that would take 74
// ms.
package box

import (
	"os"
	"runtime"

	"golang.org/x/sys/unix"

	"gavel/sandbox/faketime"
)

// The values of argv[0] for the two roles.
const (
	SpawnerName = "gavel-spawner"
	boxName     = "gavel-box"
)

// The descriptors with which a spawner starts, and those with which a box starts.
const (
	SpawnerRequestFD = 3 // SOCK_SEQPACKET, for requests from the worker

	controlFD = 3 // SOCK_SEQPACKET, for the plan from the runner and Reports to it
	joinFD    = 4 // the first of the cgroup.procs files; argv[1] is their number
)

// IsRole returns whether this process was started as spawner or box.
func IsRole() bool {
	return len(os.Args) > 0 && (os.Args[0] == SpawnerName || os.Args[0] == boxName) || faketime.IsRole()
}

// init locks the main goroutine of a spawner or box to the first thread, because commands see that thread's name and
// capabilities in /proc/1. Only that thread has the parent death signal, so asUser must never run on it. Locking in
// Main would be too late, because Go may move main to another thread before that.
func init() {
	if IsRole() {
		runtime.LockOSThread()
	}
}

// Main runs this process as the helper that its argv[0] names, and then exits. The helpers are the spawner, which
// starts sandboxes, a sandbox's first process, and the launcher of package faketime. Call Main from the main goroutine,
// and only if IsRole returns true.
func Main() {
	if faketime.IsRole() {
		faketime.Main() // this process is the launcher of a command with its own clock
	}
	// Everything must run on one thread, because the parent death signal, capabilities, the
	// filter and namespaces belong to a thread.
	runtime.LockOSThread()
	if os.Args[0] == SpawnerName {
		serve(SpawnerRequestFD)
		// os.Exit would first run exit handlers of the program that contains this package.
		unix.Exit(0)
	}
	runBox()
}
