package native

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sys/unix"

	"gavel/internal/base/userns"
	"gavel/sandbox"
	"gavel/sandbox/limithit"
	"gavel/sandbox/native/box"
)

// result returns the Result of a dead sandbox and collects the outputs.
func (c *command) result(ctx context.Context, s sandbox.Spec, log *sandbox.CappedLog) (sandbox.Result, error) {
	res := sandbox.Result{SetupNanos: int64(c.setup), RunNanos: int64(time.Since(c.start) - c.setup)}
	if c.end != nil && c.end.Nanos > 0 {
		res.RunNanos, res.CPUNanos = c.end.Nanos, c.end.CPU
	}
	if err := c.setStatus(&res, s, log); err != nil {
		return sandbox.Result{}, err
	}
	if c.refused || c.end != nil && c.end.Code != 0 && c.end.Begun >= c.tasks {
		res.Note(limithit.Pids(s.Limits.Pids))
	}
	if c.end != nil && c.end.Full {
		res.Note(limithit.Disk(s.Limits.DiskBytes))
	}
	if err := res.Collect(ctx, c.work, s); err != nil {
		return sandbox.Result{}, err
	}
	res.LogTruncated = log.Truncated()
	return res, nil
}

// setStatus sets the status in res. A kill by the kernel or by this runner takes precedence over the command's own report.
func (c *command) setStatus(res *sandbox.Result, s sandbox.Spec, log *sandbox.CappedLog) error {
	outOfMemory := c.end != nil && c.end.Kind == box.MemoryOver
	if c.group != nil {
		killed, err := c.group.oomKilled()
		if err != nil {
			return unavailable(err)
		}
		outOfMemory = outOfMemory || killed
	}
	switch {
	case outOfMemory:
		res.Status = sandbox.OOM
		res.Detail = limithit.Memory(s.Limits.Memory())
		if !s.OnDisk {
			res.Detail += fmt.Sprintf(", which also holds what it writes to %s, /tmp and /dev/shm", sandbox.WorkRoot)
		}
	case (c.end == nil || s.Grace > 0) && c.timedOut.Load():
		res.Status, res.Detail = sandbox.Timeout, s.TimeoutDetail()
	case c.end == nil && c.spawnerDied():
		return errSpawnerLostMidway
	case c.end == nil && c.sigkilled:
		return errKilledFromOutside
	case c.end == nil:
		res.Status, res.Signal = sandbox.Signaled, int(unix.SIGKILL)
		res.Detail = "the first process of the sandbox broke, as nothing from outside makes it do"
	case c.end.Kind == box.LaunchFailed:
		code, line := sandbox.LaunchFailure(s.Argv[0], c.end.Errno)
		if s.Apart() {
			res.Detail = sandbox.LaunchDetail(line)
		} else {
			_, _ = log.Write([]byte(line)) // a CappedLog never fails
		}
		res.Status, res.ExitCode = sandbox.Exited, code
	case c.end.Kind == box.Signaled:
		res.Status, res.Signal = sandbox.Signaled, int(c.end.Code)
	default:
		res.Status, res.ExitCode = sandbox.Exited, int(c.end.Code)
	}
	return nil
}

// errSpawnerLostMidway means that the spawner died after the command had started. The
// command is not tried again, because its log was already passed on.
var errSpawnerLostMidway = fmt.Errorf("%w: the process that starts sandboxes died while the command ran", sandbox.ErrUnavailable)

// errKilledFromOutside means that another process on this machine killed the sandbox. The
// command cannot have done it: the kernel ignores SIGKILL to the first process of a PID
// namespace from inside (pid_namespaces(7)). Kills because of memory limits are recognised
// before.
var errKilledFromOutside = fmt.Errorf("%w: the first process of the sandbox was killed from outside before its command ended", sandbox.ErrUnavailable)

// spawnerDied returns whether the box died because its spawner died.
func (c *cell) spawnerDied() bool {
	late := time.NewTimer(deathTimeout)
	defer late.Stop()
	select {
	case <-c.process.died:
		return true
	case <-late.C:
		return false
	}
}

// setupFailure returns the error for a sandbox that could not be built.
func setupFailure(r box.Report) error {
	what := r.Text
	if r.Kind == box.SpawnFailed {
		what = "cloning into new namespaces"
	}
	if r.Errno == 0 {
		return fmt.Errorf("%w: %s", sandbox.ErrUnavailable, what)
	}
	return fmt.Errorf("%w: %s: %w", sandbox.ErrUnavailable, what, r.Errno)
}

// withAdvice adds advice for the operator to an error from the runner's start, if a remedy is known.
func withAdvice(err error) error {
	var change string
	switch errno, _ := errors.AsType[unix.Errno](err); errno {
	case unix.EPERM, unix.EACCES, unix.ENOSPC, unix.EUSERS:
		if change = userns.Change(); change != "" {
			err = fmt.Errorf("%w: %w", userns.ErrRefused, err)
		}
	case unix.EINVAL, unix.ENOSYS, unix.EOPNOTSUPP:
		change = "use Linux 5.12 or later, with user namespaces and overlayfs"
	}
	if change == "" {
		return err
	}
	return &userns.Error{Err: err, Change: change}
}
