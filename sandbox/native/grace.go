package native

import (
	"bytes"
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"gavel/sandbox/internal/descendants"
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
		descendants.Signal(first, unix.SIGTERM)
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
