//go:build linux

package main

import (
	"fmt"
	"runtime"
	"slices"

	"golang.org/x/sys/unix"
)

// callNumbers is above the number of every system call.
const callNumbers = 512

// untried are the calls that do something whatever their arguments are: they end, copy or stop the process, or write
// all the machine's files to disk.
func untried() []uintptr {
	all := []uintptr{unix.SYS_EXIT, unix.SYS_EXIT_GROUP, unix.SYS_RT_SIGRETURN, unix.SYS_SYNC}
	if runtime.GOARCH == "amd64" {
		const pause, fork, vfork, uretprobe = 34, 57, 58, 335
		all = append(all, pause, fork, vfork, uretprobe)
	}
	return all
}

// calls makes each system call with -1 for all arguments, which names no file, address or process.
func calls() {
	const none = ^uintptr(0)
	for n := range uintptr(callNumbers) {
		if slices.Contains(untried(), n) {
			continue
		}
		result := "ok"
		if _, _, errno := unix.Syscall6(n, none, none, none, none, none, none); errno != 0 {
			result = outcome(errno)
		}
		fact(fmt.Sprintf("call %03d", n), result)
	}
}
