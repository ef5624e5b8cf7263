package native

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"gavel/sandbox"
	"gavel/sandbox/native/box"
)

const (
	// keptFor is how long a box waits for its next command.
	keptFor = 30 * time.Second
	// keptEach is how many boxes may wait for each CPU. Each is a process of a few
	// megabytes.
	keptEach = 4
)

// kind describes the commands that may run in one box, one after the other. What differs
// between them is in the steps of their plans. Boxes are never shared between accounts,
// because a box cannot show that nothing of a command is left in the kernel's memory.
type kind struct {
	account           string
	image             imageID // zero for HostRoot
	request           box.Request
	memory, cpu, pids int64  // limits of the box's cgroup
	room              string // encoded
}

// imageID tells an unpacked image from one that was unpacked later in the same place. A waiting box
// does not keep its image from being removed, and would show an empty one then.
type imageID struct {
	device, inode uint64
	changed       unix.Timespec
}

func identify(imageDir string) (id imageID, err error) {
	if imageDir == "" {
		return id, nil
	}
	var st unix.Stat_t
	if err := unix.Stat(imageDir, &st); err != nil {
		return id, fmt.Errorf("%w: checking the image directory: %w", sandbox.ErrUnavailable, err)
	}
	return imageID{st.Dev, st.Ino, st.Ctim}, nil
}

// request returns the request for the box of s.
func (r *Runner) request(s sandbox.Spec, p *box.Plan) box.Request {
	q := box.Request{Network: s.Network, UID: s.Surroundings().UID, Ranged: p.Rooted, Single: r.ranged && !p.Rooted, Clock: p.Clock}
	if p.User >= 0 {
		q.UID = 0
	}
	return q
}

// keeps returns whether the box of s may be kept. As an ordinary user, a command could
// change the first process's limits, and without cgroups nobody would count its memory
// alone. Volumes are unmounted by the end of the box.
func (r *Runner) keeps(s sandbox.Spec) bool {
	return s.Account != "" && !s.OnDisk && s.Warm == nil && !s.Network && s.Variation == (sandbox.Variation{}) && r.rooted(s) && r.cgroups != nil
}

// take returns a box of kind k that waits for its plan, and whether it ran commands before.
func (r *Runner) take(k kind, kept bool) (_ *cell, again bool, err error) {
	if kept {
		if c := r.takeKept(k); c != nil {
			return c, true, nil
		}
	}
	c, err := r.takeUnused(k.request)
	if err != nil {
		return nil, false, err
	}
	if c.group != nil {
		if err := c.group.limit(k); err != nil {
			return nil, false, unavailable(errors.Join(err, c.discard()))
		}
	}
	if kept {
		c.kind = &k
	}
	return c, false, nil
}

// takeKept returns the box of kind k that ran a command last, or nil.
func (r *Runner) takeKept(k kind) *cell {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i, c := range slices.Backward(r.kept) {
		if *c.kind == k && !c.process.dead() {
			r.kept = slices.Delete(r.kept, i, i+1)
			return c
		}
	}
	return nil
}

// leave ends the use of a cell by a command: it keeps the box for the next one, or ends it.
func (r *Runner) leave(c *command) error {
	c.mu.Lock()
	c.over = true
	c.mu.Unlock()
	if c.end != nil && c.end.Kept && !c.timedOut.Load() && c.reusable() {
		c.close()
		r.keep(c.cell)
		return nil
	}
	c.halt()
	c.close()
	return c.discard()
}

// reusable returns whether the box may run another command. It does not if somebody killed
// it, or if the kernel killed one of its processes for memory.
func (c *cell) reusable() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.killed && c.group.forget()
}

// keep has a box wait for its next command. If too many wait, the one that waited longest
// ends.
func (r *Runner) keep(c *cell) {
	c.idle = time.Now()
	r.mu.Lock()
	r.kept = append(r.kept, c)
	if !r.expires {
		r.expires = true
		time.AfterFunc(keptFor, r.expire)
	}
	var over []*cell
	if most := keptEach * r.spread.Count(); len(r.kept) > most {
		over = slices.Clone(r.kept[:len(r.kept)-most])
		r.kept = slices.Delete(r.kept, 0, len(over))
	}
	r.mu.Unlock()
	// If a cgroup cannot be removed, closing the runner reports it.
	_ = discardAll(over)
}

// expire ends the boxes that waited for keptFor, and comes back as long as others wait.
func (r *Runner) expire() {
	leave, err := r.enter()
	if err != nil {
		return // Close ends all boxes
	}
	defer leave()
	r.mu.Lock()
	n := 0
	for n < len(r.kept) && time.Since(r.kept[n].idle) >= keptFor {
		n++
	}
	over := slices.Clone(r.kept[:n])
	r.kept = slices.Delete(r.kept, 0, n)
	if r.expires = len(r.kept) > 0; r.expires {
		time.AfterFunc(time.Until(r.kept[0].idle.Add(keptFor)), r.expire)
	}
	r.mu.Unlock()
	_ = discardAll(over) // see keep
}

// dropKept ends all boxes that wait.
func (r *Runner) dropKept() error {
	r.mu.Lock()
	over := r.kept
	r.kept = nil
	r.mu.Unlock()
	return discardAll(over)
}

func discardAll(cells []*cell) error {
	var failures []error
	for _, c := range cells {
		failures = append(failures, c.discard())
	}
	return errors.Join(failures...)
}
