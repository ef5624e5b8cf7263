package native

import (
	"bytes"
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"gavel/sandbox/native/box"
	"gavel/sandbox/proc"
)

// expire ends a command that has reached its time limit. If grace is not 0, the command's processes first get SIGTERM.
// The runner sends the signal, because the box would otherwise need an extra thread during every command.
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
		proc.Signal(first, unix.SIGTERM)
	}
}

// pid returns the host PID of the box's first process. ok is false if the process is dead.
func (c *cell) pid() (pid int, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	info, _ := os.ReadFile(fmt.Sprintf("/proc/self/fdinfo/%d", c.pidfd))
	_, rest, _ := bytes.Cut(info, []byte("\nPid:"))
	_, err := fmt.Sscan(string(rest), &pid)
	return pid, err == nil && pid > 0
}
