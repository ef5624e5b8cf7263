package container

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

// Kill kills a container's processes without its engine. It returns when they are dead, or when the timeout `timeout`
// has passed. It is needed because an engine that dies leaves its containers running, even one that it was just
// starting. Kill finds the processes by their cgroup, because every engine puts the container's id into the cgroup's
// name.
func Kill(id string, timeout time.Duration) { killAmong(pids, id, timeout) }

// killAmong is Kill for the processes that pids lists.
func killAmong(pids func() []int, id string, timeout time.Duration) {
	if id == "" {
		return // the empty string is a part of every cgroup's name
	}
	giveUp := time.Now().Add(timeout)
	for time.Now().Before(giveUp) {
		killed := 0
		for _, pid := range pids() {
			if killMember(pid, id, time.Until(giveUp)) {
				killed++
			}
		}
		if killed == 0 {
			return // no process that the killed ones started is left either
		}
	}
}

// pids lists the machine's processes in ascending order of PID, which normally puts the oldest first. A caller that
// kills in this order kills a container's first process before the command. The first process then cannot report the
// kill as if the command had died by itself.
func pids() []int {
	names, err := filepath.Glob("/proc/[0-9]*")
	if err != nil {
		return nil // only a malformed pattern fails
	}
	list := make([]int, 0, len(names))
	for _, name := range names {
		if pid, err := strconv.Atoi(filepath.Base(name)); err == nil {
			list = append(list, pid)
		}
	}
	slices.Sort(list) // names sort 10000 before 9999
	return list
}

// killMember kills a process if it belongs to the container, and reports whether it did. It checks the membership again
// after opening a pidfd, so that it cannot kill a later process that reuses the PID.
func killMember(pid int, id string, timeout time.Duration) bool {
	if !Holds(pid, id) {
		return false
	}
	fd, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		return false
	}
	defer unix.Close(fd)
	if Exited(fd, 0) || !Holds(pid, id) {
		return false
	}
	if err := unix.PidfdSendSignal(fd, unix.SIGKILL, nil, 0); err != nil {
		return false
	}
	Exited(fd, timeout)
	return true
}

// Holds returns whether a process is in the cgroup of the container with this id.
func Holds(pid int, id string) bool {
	groups, err := os.ReadFile(fmt.Sprintf("/proc/%d/cgroup", pid))
	return err == nil && bytes.Contains(groups, []byte(id))
}

// Exited waits for the process of a pidfd to end, for at most `timeout`, and reports whether it ended.
func Exited(fd int, timeout time.Duration) bool {
	giveUp := time.Now().Add(timeout)
	for {
		left := max(0, time.Until(giveUp).Milliseconds())
		n, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, int(left))
		if err != unix.EINTR || left == 0 {
			return n > 0
		}
	}
}
