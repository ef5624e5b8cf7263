package oci

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"gavel/sandbox"
	"gavel/sandbox/container"
	"gavel/sandbox/container/pid1"
	"gavel/sandbox/cpupriority"
	"gavel/sandbox/limithit"
	"gavel/sandbox/oom"
)

// process represents one container from its start to its removal. All its methods run in Run's goroutine. The
// goroutines that read the streams use only the Course's log and report.
type process struct {
	r      *Runner
	run    string
	course *container.Course
	yield  context.Context // see sandbox.Spec.Yield

	input    *os.File   // PID 1's standard input; closing it ends PID 1
	log      *os.File   // the command's output
	report   *os.File   // PID 1's reports
	drained  chan error // receives the error with which the log ended, once
	reported chan error // receives the error with which the report ended, once; PID 1 is then exiting
}

// execute starts the container, waits for its end, and removes it.
func (p *process) execute(ctx context.Context, order pid1.Order, uid int) (_ sandbox.Result, err error) {
	theirs, err := p.open(uid)
	if err != nil {
		return sandbox.Result{}, container.Unavailable(fmt.Errorf("creating the container's streams: %w", err))
	}
	defer p.close()
	defer func() {
		if rmErr := p.remove(ctx); rmErr != nil && err == nil {
			err = rmErr
		}
	}()
	// The call ignores a cancelled ctx, so that it is always known whether the container
	// has started.
	starting, cancel := context.WithTimeout(context.WithoutCancel(ctx), runtimeTimeout)
	defer cancel()
	go p.input.Write(pid1.AppendOrder(nil, order)) // if the order does not arrive, the command does not start, and Watch notices
	pid, err := p.r.runtime.start(starting, p.r.bundlePath(p.run), p.run, theirs)
	for _, f := range theirs {
		f.Close() // the container has its own copies
	}
	if err != nil {
		if ctx.Err() != nil {
			return sandbox.Result{}, ctx.Err()
		}
		return sandbox.Result{}, err
	}
	first, err := p.openPidfd(pid)
	if err != nil {
		return sandbox.Result{}, container.Unavailable(err)
	}
	ended := make(chan error, 1)
	go func() {
		<-p.reported
		ended <- awaitExit(first)
	}()
	p.course.First = func() (int, bool) { return pid, container.Holds(pid, p.run) }
	raise := p.lower()
	defer raise()
	if err := p.course.Watch(ctx, ended, func() { raise(); p.kill() }); err != nil { // a process needs a processor to die
		return sandbox.Result{}, container.Unavailable(fmt.Errorf("container %s is still running %v after SIGKILL: %w", p.run, container.KillTimeout, err))
	}
	drainErr := p.drain()
	if err := ctx.Err(); err != nil {
		return sandbox.Result{}, err
	}
	if mounts, err := findHierarchies(); err == nil {
		kills := mounts.kills(p.r.cgroup(p.run))
		if kills == oom.Above {
			return sandbox.Result{}, container.Unavailable(oom.ErrAbove)
		}
		p.course.OutOfMemory = kills == oom.Own
		p.course.Refused = slices.ContainsFunc(mounts.groups(p.r.cgroup(p.run)), func(dir string) bool { return limithit.Refusals(dir) > 0 })
	}
	return p.course.Result(func() bool { return false }, drainErr, "without a report from its first process")
}

// lower gives the container the lowest priority if Spec.Yield is set, until raise is called.
func (p *process) lower() (raise func()) {
	if p.yield != nil {
		mounts, _ := findHierarchies() // without them the command runs as any other
		dirs := mounts.groups(p.r.cgroup(p.run))
		if i := slices.IndexFunc(dirs, cpupriority.Controls); i >= 0 {
			return p.r.priorities.Lower(p.yield, dirs[i])
		}
	}
	return func() {}
}

// open makes the streams and starts to read them. It returns the container's ends.
func (p *process) open(uid int) (theirs [3]*os.File, err error) {
	var opened []*os.File
	defer func() {
		if err != nil {
			for _, f := range opened {
				f.Close()
			}
		}
	}()
	pipe := func(ours, other **os.File, oursReads bool) {
		if err != nil {
			return
		}
		var r, w *os.File
		if r, w, err = os.Pipe(); err != nil {
			return
		}
		opened = append(opened, r, w)
		*ours, *other = w, r
		if oursReads {
			*ours, *other = r, w
		}
	}
	pipe(&p.input, &theirs[0], false)
	pipe(&p.log, &theirs[1], true)
	pipe(&p.report, &theirs[2], true)
	if err != nil {
		return theirs, err
	}
	// The command must own the pipe, because otherwise it could not open /dev/stdout.
	if err = theirs[1].Chown(sandbox.IDBase+uid, sandbox.IDBase+uid); err != nil {
		return theirs, err
	}
	p.course.Input = p.input
	p.drained, p.reported = make(chan error, 1), make(chan error, 1)
	go func() {
		_, err := io.Copy(p.course.Output, p.log)
		p.drained <- err
	}()
	go func() {
		_, err := io.Copy(&p.course.Report, p.report)
		p.reported <- err
	}()
	return theirs, nil
}

// openPidfd opens a pidfd for the container's PID 1. It returns -1 if no process has that PID any more, or if the PID
// now belongs to a process outside the container.
func (p *process) openPidfd(pid int) (fd int, err error) {
	fd, err = unix.PidfdOpen(pid, 0)
	if errors.Is(err, unix.ESRCH) {
		return -1, nil
	}
	if err != nil {
		return -1, fmt.Errorf("opening a container's first process: %w", err)
	}
	if !container.Exited(fd, 0) && !container.Holds(pid, p.run) {
		return -1, unix.Close(fd)
	}
	return fd, nil
}

// awaitExit waits for the exit of PID 1, whose report has ended. The kernel then kills
// everything in the container.
func awaitExit(first int) error {
	if first < 0 {
		return nil
	}
	defer unix.Close(first)
	if !container.Exited(first, container.KillTimeout) {
		return container.ErrUndead
	}
	return nil
}

// kill sends SIGKILL to all processes in the container, including PID 1.
func (p *process) kill() { container.Kill(p.run, container.KillTimeout) }

// drain waits for the end of the log. All processes that could write to it are dead.
func (p *process) drain() error {
	late := time.NewTimer(container.DrainTimeout)
	defer late.Stop()
	select {
	case err := <-p.drained:
		p.drained = nil
		return err
	case <-late.C:
		return fmt.Errorf("the container stopped, but its log stream was still open %v later", container.DrainTimeout)
	}
}

// remove kills what is left and removes the container.
func (p *process) remove(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), runtimeTimeout)
	defer cancel()
	p.input.Close()
	if err := p.r.runtime.remove(ctx, p.run); err != nil {
		return err
	}
	mounts, err := findHierarchies()
	if err != nil {
		return container.Unavailable(err)
	}
	for _, dir := range mounts.groups(p.r.cgroup(p.run)) { // left by a start that failed halfway
		p.kill()
		if err := removeGroup(dir); err != nil {
			return container.Unavailable(err)
		}
	}
	return nil
}

// close closes the streams and waits for the goroutines that read them, so that nothing is
// logged after Run returns.
func (p *process) close() {
	p.input.Close()
	p.log.Close()
	p.report.Close()
	if p.drained != nil {
		<-p.drained
	}
}
