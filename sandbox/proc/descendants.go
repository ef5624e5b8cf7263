package proc

import (
	"bytes"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// This file finds the processes below one process, by the parents that /proc names, and signals them. It never signals
// another process. A process that starts during a call may be missed.

// Process is a line of the machine's process table.
type Process struct {
	ID, Parent, Group int
	Threads           int64
}

// Descendants returns the descendants of a process. Each comes after its parent.
func Descendants(first int) (found []Process) {
	entries, _ := os.ReadDir("/proc") // entries that were read before an error count
	children := map[int][]Process{}
	for _, e := range entries {
		if pid, err := strconv.Atoi(e.Name()); err == nil && pid != first {
			p := read(pid)
			children[p.Parent] = append(children[p.Parent], p)
		}
	}
	found = children[first]
	for i := 0; i < len(found); i++ {
		found = append(found, children[found[i].ID]...)
	}
	return found
}

// Signal sends a signal to the descendants of a process. Parents get it first, so that a shell cannot start its next
// command.
func Signal(first int, signal unix.Signal) {
	inside := map[int]bool{first: true}
	for _, p := range Descendants(first) {
		inside[p.ID] = true
		// The descriptor is opened before the second look, so that the signal cannot reach a later process with this number.
		if fd, err := unix.PidfdOpen(p.ID, 0); err == nil {
			if inside[read(p.ID).Parent] {
				_ = unix.PidfdSendSignal(fd, signal, nil, 0) // ESRCH means that it has ended
			}
			unix.Close(fd)
		}
	}
}

// read reads a process's entry from /proc. Parent is 0 if the process has ended.
func read(pid int) Process {
	stat, _ := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
	fields := bytes.Fields(stat[bytes.LastIndexByte(stat, ')')+1:]) // the name before them may hold anything
	// The numbers are those of proc_pid_stat(5), in which the name is field 2.
	field := func(number int) (n int) {
		if number-3 < len(fields) {
			n, _ = strconv.Atoi(string(fields[number-3]))
		}
		return n
	}
	return Process{ID: pid, Parent: field(4), Group: field(5), Threads: int64(field(20))}
}
