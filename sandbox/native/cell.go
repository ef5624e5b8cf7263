package native

import (
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"gavel/sandbox/native/box"
)

// cell is the runner's handle for one box, which is a sandbox with its first process. A box runs one command, or
// several in turn if it is kept for reuse.
type cell struct {
	process *spawnerProcess
	group   *group // nil if the machine does not allow cgroups
	control *os.File
	kind    *kind     // what runs in it; nil before its first command, and if it is not kept
	idle    time.Time // since when it waits for another command

	mu     sync.Mutex
	pidfd  int // of the box; -1 before it is known
	killed bool
}

// launch asks a spawner to start a box (a sandbox's first process), which then waits for its plan.
func (r *Runner) launch(p *spawnerProcess, q box.Request) (_ *cell, err error) {
	c := &cell{process: p, pidfd: -1}
	var sent []int // in the order that the spawner expects
	defer func() {
		closeAll(sent)
		if err != nil {
			err = unavailable(errors.Join(err, c.discard()))
		}
	}()
	if r.cgroups != nil {
		if c.group, err = r.cgroups.create(); err != nil {
			return nil, err
		}
	}
	var fd int
	if c.control, fd, err = socketPair("control"); err != nil {
		return nil, fmt.Errorf("creating a control socket: %w", err)
	}
	sent = append(sent, fd)
	if c.group != nil {
		sent = append(sent, c.group.takeProcs()...)
	}
	if err := send(p.socket, q.Encode(), sent); err != nil {
		return nil, fmt.Errorf("%w: %w", c.spawnerLost(), err)
	}
	return c, nil
}

// spawnerLost returns errSpawnerLost. It first waits briefly for the spawner's death to be noticed, so that the next attempt
// uses a new spawner.
func (c *cell) spawnerLost() error {
	c.spawnerDied()
	return errSpawnerLost
}

// receive reads one report and the descriptor that came with it, or -1. It returns io.EOF
// when the sandbox has ended.
func (c *cell) receive() (r box.Report, fd int, err error) {
	raw, err := c.control.SyscallConn()
	if err != nil {
		return r, -1, err
	}
	var n, rn int
	var recvErr error
	var body [box.MaxReportBytes]byte
	rights := make([]byte, unix.CmsgSpace(4))
	err = raw.Read(func(s uintptr) bool {
		n, rn, _, _, recvErr = unix.Recvmsg(int(s), body[:], rights, unix.MSG_CMSG_CLOEXEC)
		if recvErr == unix.ECONNRESET {
			// The other side ended before it read the plan. The kernel reports that once,
			// before what the other side had sent.
			n, rn, _, _, recvErr = unix.Recvmsg(int(s), body[:], rights, unix.MSG_CMSG_CLOEXEC)
		}
		return recvErr != unix.EAGAIN && recvErr != unix.EINTR
	})
	if err = errors.Join(err, recvErr); err != nil {
		return r, -1, fmt.Errorf("reading from the sandbox: %w", err)
	}
	if n == 0 {
		return r, -1, io.EOF
	}
	fd = -1
	if messages, err := unix.ParseSocketControlMessage(rights[:rn]); err == nil && len(messages) == 1 {
		if fds, err := unix.ParseUnixRights(&messages[0]); err == nil && len(fds) == 1 {
			fd = fds[0]
		}
	}
	r, err = box.DecodeReport(body[:n])
	if err == nil && fd < 0 && (r.Kind == box.Spawned || r.Kind == box.Ready) {
		err = fmt.Errorf("reading from the sandbox: %w: the file descriptor is missing", box.ErrEncoding)
	}
	return r, fd, err
}

// setPidfd stores the box's pidfd. It kills the box if kill was called before.
func (c *cell) setPidfd(pidfd int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pidfd = pidfd
	if c.killed {
		c.signal()
	}
}

// kill kills the sandbox's first process, and with it everything in its PID namespace. If that process's pidfd is not
// known yet, setPidfd kills the process as soon as it is.
func (c *cell) kill() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.killed = true
	if c.pidfd >= 0 {
		c.signal()
	}
}

func (c *cell) signal() {
	_ = unix.PidfdSendSignal(c.pidfd, unix.SIGKILL, nil, 0) // ESRCH means that it is dead already
}

// awaitDeath returns when every process of the namespace is dead. The kernel reports the
// end of the first process only after that of the others.
func (c *cell) awaitDeath() {
	c.mu.Lock()
	pidfd := c.pidfd
	c.mu.Unlock()
	if pidfd < 0 {
		return // it was never started, or died with the spawner before its pidfd arrived
	}
	for {
		if _, err := unix.Poll([]unix.PollFd{{Fd: int32(pidfd), Events: unix.POLLIN}}, -1); err != unix.EINTR {
			break
		}
	}
}

// halt kills the box, and returns when all its processes are dead.
func (c *cell) halt() {
	if c.control != nil {
		c.kill()
		c.control.Close() // a box whose pidfd is not known yet waits for its plan, and ends when this socket closes
		c.awaitDeath()
	}
}

// discard ends the box and releases everything that the cell holds.
func (c *cell) discard() error {
	c.halt()
	c.mu.Lock()
	if c.pidfd >= 0 {
		unix.Close(c.pidfd)
		c.pidfd = -1
	}
	c.mu.Unlock()
	if c.group != nil {
		return c.group.remove()
	}
	return nil
}
