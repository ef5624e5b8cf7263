package process

import (
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"gavel/internal/base/hostgo"
	"gavel/sandbox"
	"gavel/sandbox/rootfs"
	"gavel/sandbox/treecopy"
)

// logTimeout is how long the runner waits for the log's pipe to close after the supervisor has ended. The pipe stays open
// only if the supervisor was killed.
const logTimeout = 30 * time.Second

// run runs a valid Spec in a new directory. The path is random on purpose: if a build records it, the result differs on
// every run, even on one worker. The farm then finds the build non-deterministic, and blames no worker.
func (r *Runner) run(ctx context.Context, s sandbox.Spec) (res sandbox.Result, err error) {
	began := time.Now()
	dir, err := os.MkdirTemp(filepath.Split(r.prefix))
	if err != nil {
		return res, unavailable(err)
	}
	defer func() { err = errors.Join(err, unavailable(rootfs.Remove(dir))) }()
	root, tmp := filepath.Join(dir, "build"), filepath.Join(dir, "tmp")
	work, err := copyInputs(s, root, tmp)
	if err != nil {
		return res, unavailable(fmt.Errorf("copying the inputs: %w", err))
	}
	defer work.Close()
	if s, err = s.Observed(work); err != nil {
		return res, err
	}
	p := plan{Argv: s.Argv, Env: environment(s, root, tmp), Dir: filepath.Join(root, s.WorkDir), Readable: r.readable, Writable: append([]string{root, tmp}, devices...), Landlock: r.landlock}
	log := sandbox.NewEndedLog(s.Log, s.Limits.LogBytes)
	defer log.End()
	limits := newWatch(s, dir)
	setup := time.Since(began)
	end, err := execute(ctx, s, p, log, limits)
	if ctx.Err() != nil {
		return res, ctx.Err()
	}
	if err != nil {
		return res, unavailable(err)
	}
	res = limits.judge(end.result(s, log))
	res.SetupNanos, res.RunNanos, res.CPUNanos = int64(setup), int64(time.Since(began)-setup), end.CPUNanos
	if err := res.Collect(ctx, work, s); err != nil {
		return sandbox.Result{}, err
	}
	res.LogTruncated = log.Truncated()
	return res, nil
}

// environment returns the command's environment, with `root` in place of sandbox.WorkRoot (/build). It turns off Git's
// system configuration file, because Git would find the file but could not read it.
func environment(s sandbox.Spec, root, tmp string) []string {
	fixed := sandbox.Environment(sandbox.Spec{SourceDateEpoch: s.SourceDateEpoch})
	moved := sandbox.Environment(sandbox.Spec{SourceDateEpoch: s.SourceDateEpoch, Env: s.Env, Variation: sandbox.Variation{WorkRoot: root}})
	s.Env = []string{"PATH=" + hostgo.Path(sandbox.SearchPath), "HOME=" + tmp, "TMPDIR=" + tmp, "GIT_CONFIG_NOSYSTEM=1"}
	// Drop each variable whose value is the usual sandbox default, even if the Spec sets it. Otherwise HOME=/tmp, say, would override the line above.
	s.Env = append(s.Env, slices.DeleteFunc(moved, func(v string) bool { return slices.Contains(fixed, v) })...)
	return sandbox.Environment(s)
}

// copyInputs creates the directories `root` and `tmp`, copies the inputs into `root`, and returns that directory opened.
func copyInputs(s sandbox.Spec, root, tmp string) (*os.File, error) {
	if err := errors.Join(os.Mkdir(root, 0o755), os.Mkdir(tmp, 0o700)); err != nil {
		return nil, err
	}
	if err := treecopy.Directory(s.InputDir, root, false); err != nil {
		return nil, err
	}
	if err := treecopy.Attributes(root, unix.Stat_t{Mode: 0o755, Mtim: unix.Timespec{Sec: s.FileEpoch()}}); err != nil {
		return nil, err
	}
	return os.Open(root)
}

// execute starts the supervisor, and returns its report when all processes have ended.
func execute(ctx context.Context, s sandbox.Spec, p plan, log *sandbox.CappedLog, limits *watch) (end report, err error) {
	var readers, writers [3]*os.File // the pipes for planFD, reportFD and leashFD
	for i := range readers {
		if readers[i], writers[i], err = os.Pipe(); err != nil {
			return end, err
		}
		defer readers[i].Close()
		defer writers[i].Close()
	}
	plans, reports, leash := writers[0], readers[1], writers[2]
	c := &exec.Cmd{
		Path: self, Args: []string{supervisorName}, Env: []string{}, Dir: "/", Stdout: log, Stderr: log, WaitDelay: logTimeout,
		ExtraFiles: []*os.File{readers[0], writers[1], readers[2]}, SysProcAttr: &syscall.SysProcAttr{Setsid: true},
	}
	if s.Apart() {
		c.Stdout, c.Stderr = s.Streams(log)
	}
	if err := c.Start(); err != nil {
		return end, fmt.Errorf("starting the supervisor: %w", err)
	}
	for _, theirs := range c.ExtraFiles {
		theirs.Close()
	}
	_ = gob.NewEncoder(plans).Encode(p) // fails only if a helper has failed; its report then says why
	if s.Started != nil {
		s.Started(c.Process.Pid)
	}
	stop := limits.start(ctx, c.Process, leash)
	unread := gob.NewDecoder(reports).Decode(&end)
	stop()
	ended := c.Wait()
	if unread != nil {
		return end, fmt.Errorf("the supervisor of the command ended without a report: %w", errors.Join(ended, unread))
	}
	if end.Setup != "" {
		return end, errors.New(end.Setup)
	}
	return end, nil
}

// result converts the report to a Result, without checking the command's limits.
func (r report) result(s sandbox.Spec, log *sandbox.CappedLog) sandbox.Result {
	switch {
	case r.Launch != 0:
		code, line := sandbox.LaunchFailure(s.Argv[0], r.Launch)
		if s.Apart() {
			return sandbox.Result{Status: sandbox.Exited, ExitCode: code, Detail: sandbox.LaunchDetail(line)}
		}
		_, _ = log.Write([]byte(line)) // writes to a CappedLog never fail
		return sandbox.Result{Status: sandbox.Exited, ExitCode: code}
	case r.Status.Signaled():
		return sandbox.Result{Status: sandbox.Signaled, Signal: int(r.Status.Signal())}
	}
	return sandbox.Result{Status: sandbox.Exited, ExitCode: r.Status.ExitStatus()}
}
