package native

import (
	"time"

	"gavel/sandbox"
	"gavel/sandbox/native/box"
)

// spareTimeout is how long Close waits for the pidfd of a spare (pre-started) box that was just started.
const spareTimeout = 2 * time.Second

// A spare is a box that was started ahead and waits for a plan, so that a command does not
// have to wait for namespaces, which take half the time of a start. There is at most one,
// because each uses a process and a cgroup, and a busy machine has no time to prepare more.

// makeSpare starts a sandbox process in the background, so that the next Run need not wait for one. It does nothing if
// such a spare exists already.
func (r *Runner) makeSpare() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed || r.spare != nil {
		return
	}
	spare := make(chan *cell, 1)
	r.spare = spare
	go func() {
		c, err := r.startBox(r.defaultBoxRequest())
		if err != nil {
			c = nil // the next Run tries again and reports the error
		}
		spare <- c
	}()
}

// defaultBoxRequest returns the request to start the kind of sandbox process (box) that nearly every command needs.
// Boxes that are started in advance are always of this kind.
func (r *Runner) defaultBoxRequest() box.Request {
	if r.ranged {
		return box.Request{Ranged: true}
	}
	return box.Request{UID: sandbox.UID}
}

// takeUnused returns a box that ran no command yet and waits for its plan.
func (r *Runner) takeUnused(q box.Request) (*cell, error) {
	if q == r.defaultBoxRequest() {
		if c := r.takeSpare(); c != nil {
			if !c.process.dead() {
				return c, nil
			}
			if err := c.discard(); err != nil {
				return nil, unavailable(err)
			}
		}
	}
	return r.startBox(q)
}

func (r *Runner) takeSpare() *cell {
	r.mu.Lock()
	spare := r.spare
	r.spare = nil
	r.mu.Unlock()
	if spare == nil {
		return nil
	}
	return <-spare
}

// dropSpare ends the sandbox process that was started in advance for the next Run, if there is one. Call it only when
// no Run can start another.
func (r *Runner) dropSpare() error {
	c := r.takeSpare()
	if c == nil {
		return nil
	}
	// The spare's pidfd has not been read from the socket yet. It is needed to wait for the
	// spare's death. If the spawner died before it sent the pidfd, none comes.
	_ = c.control.SetReadDeadline(time.Now().Add(spareTimeout)) // this never fails for a socket
	if report, fd, err := c.receive(); err == nil && fd >= 0 && report.Kind == box.Spawned {
		c.setPidfd(fd)
	}
	return c.discard()
}

// startBox starts a new box.
func (r *Runner) startBox(q box.Request) (*cell, error) {
	p, err := r.spawner.wait()
	if err != nil {
		return nil, err
	}
	return r.launch(p, q)
}
