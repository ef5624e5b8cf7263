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
	// keptFor is how long an idle box (a sandbox that is kept for reuse) waits for its next command.
	keptFor = 30 * time.Second
	// keptEach is how many idle boxes may be kept per CPU. Each is a process of a few megabytes.
	keptEach = 4
)

// kind identifies the commands that may run one after another in the same box. Such commands have the same account,
// image, cgroup limits and room (the shared part of a sandbox). Accounts never share a box, because nobody can prove
// that a command left nothing in the kernel's memory.
type kind struct {
	account           string
	image             imageID // zero for HostRoot
	request           box.Request
	memory, cpu, pids int64  // limits of the box's cgroup
	room              string // encoded
}

// imageID distinguishes an unpacked image from one that was later unpacked at the same path. An idle box does not keep
// its image from being removed, and would then show an empty image.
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

// mayKeepBox reports whether the sandbox that runs s may be reused for another command. Reuse has these conditions:
//
// The sandbox has a root user other than the command's user. Otherwise the command could change the limits of the
// sandbox's first process.
//
// The runner has cgroups, with which it measures each command's memory.
//
// The command has no file system on disk and no warm cache, because those are unmounted only when the sandbox ends.
//
// s names an account, and asks for neither the network nor a variation.
func (r *Runner) mayKeepBox(s sandbox.Spec) bool {
	return s.Account != "" && !s.OnDisk && s.Warm == nil && !s.Network && s.Variation == (sandbox.Variation{}) && r.rooted(s) && r.cgroups != nil
}

// takeBox returns a box of kind k that waits for its plan, and reports whether the box has run commands before.
func (r *Runner) takeBox(k kind, kept bool) (_ *cell, again bool, err error) {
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

// takeKept removes the most recently used idle box of kind k from the pool and returns it, or returns nil.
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

// releaseBox is called when a command has ended. It keeps the command's box for reuse if possible, and otherwise ends the
// box.
func (r *Runner) releaseBox(c *command) error {
	c.mu.Lock()
	c.over = true
	c.mu.Unlock()
	if c.end != nil && c.end.Kept && !c.timedOut.Load() && c.reusable() {
		c.close()
		r.keepBox(c.cell)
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
	return !c.killed && c.group.resetOOM()
}

// keepBox adds a box to the pool of idle boxes. If the pool is then too large, it ends the boxes that have waited longest.
func (r *Runner) keepBox(c *cell) {
	c.idle = time.Now()
	r.mu.Lock()
	r.kept = append(r.kept, c)
	if !r.expires {
		r.expires = true
		time.AfterFunc(keptFor, r.expireIdleBoxes)
	}
	var over []*cell
	if maximum := keptEach * r.spread.Count(); len(r.kept) > maximum {
		over = slices.Clone(r.kept[:len(r.kept)-maximum])
		r.kept = slices.Delete(r.kept, 0, len(over))
	}
	r.mu.Unlock()
	// If a cgroup cannot be removed, closing the runner reports it.
	_ = discardAll(over)
}

// expireIdleBoxes ends the boxes that have been idle for keptFor. It schedules itself again while other boxes are idle.
func (r *Runner) expireIdleBoxes() {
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
		time.AfterFunc(time.Until(r.kept[0].idle.Add(keptFor)), r.expireIdleBoxes)
	}
	r.mu.Unlock()
	_ = discardAll(over) // see keepBox
}

// dropKept ends all idle boxes.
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
