package native

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"gavel/sandbox/native/box"
)

// expire ends a command at its time limit. With a grace, its processes first get SIGTERM. The runner sends it, because
// the box would need a thread that waits for this moment during every command.
func (c *command) expire(grace time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.over {
		return
	}
	c.timedOut.Store(true)
	c.raise() // a process needs a processor to end
	if grace == 0 {
		c.kill()
		return
	}
	time.AfterFunc(grace, c.stop)
	_ = send(c.control, []byte(box.GraceMessage), nil) // if the box is gone, follow notices
	if first, ok := c.pid(); ok {
		terminateBelow(first)
	}
}

// pid returns the machine's number of the box, if it lives.
func (c *cell) pid() (pid int, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	info, _ := os.ReadFile(fmt.Sprintf("/proc/self/fdinfo/%d", c.pidfd))
	_, rest, _ := bytes.Cut(info, []byte("\nPid:"))
	_, err := fmt.Sscan(string(rest), &pid)
	return pid, err == nil && pid > 0
}

// terminateBelow sends SIGTERM to the descendants of a box, which are all processes of its sandbox. Parents get it
// first, so that no shell goes on to its next command. A process that starts meanwhile may get only SIGKILL.
func terminateBelow(first int) {
	entries, _ := os.ReadDir("/proc") // entries that were read before an error count
	children := map[int][]int{}
	for _, e := range entries {
		if pid, err := strconv.Atoi(e.Name()); err == nil {
			parent := parentOf(pid)
			children[parent] = append(children[parent], pid)
		}
	}
	inside := map[int]bool{first: true}
	for queue := children[first]; len(queue) > 0; queue = queue[1:] {
		pid := queue[0]
		if inside[pid] {
			continue
		}
		inside[pid], queue = true, append(queue, children[pid]...)
		// The descriptor is opened before the second look, so that the signal cannot reach a later process with this number.
		if fd, err := unix.PidfdOpen(pid, 0); err == nil {
			if inside[parentOf(pid)] {
				_ = unix.PidfdSendSignal(fd, unix.SIGTERM, nil, 0) // ESRCH means that it has ended
			}
			unix.Close(fd)
		}
	}
}

// parentOf returns the number of a process's parent, or 0 if the process has ended.
func parentOf(pid int) int {
	stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	fields := bytes.Fields(stat[bytes.LastIndexByte(stat, ')')+1:]) // the name before it may hold anything
	if len(fields) < 2 {
		return 0
	}
	parent, _ := strconv.Atoi(string(fields[1]))
	return parent
}
