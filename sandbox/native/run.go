package native

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"gavel/sandbox"
	"gavel/sandbox/faketime"
	"gavel/sandbox/native/box"
)

const (
	// setupTimeout is the time limit for building a sandbox, which usually takes
	// milliseconds.
	setupTimeout = 30 * time.Second
	// deathTimeout is how long the runner waits, after a box has died, to see whether the box's spawner has died too.
	deathTimeout = 200 * time.Millisecond
	// spawnAttempts is how often a command that did not start is tried, each time with
	// another spawner.
	spawnAttempts = 3
	// pendingSignals is the limit of queued signals in a sandbox with one user. It is the kernel's default for 512 MiB of memory.
	pendingSignals = 2048
)

// errStale means that a sandbox which was kept for reuse died before its next command started.
var errStale = fmt.Errorf("%w: a sandbox died while it waited for its next command", sandbox.ErrUnavailable)

// errSpawnerLost means that the spawner died before the command started.
var errSpawnerLost = fmt.Errorf("%w: the process that starts sandboxes died", sandbox.ErrUnavailable)

// Run runs one command; see sandbox.Runner.
func (r *Runner) Run(ctx context.Context, s sandbox.Spec) (sandbox.Result, error) {
	s, err := s.Complete()
	if err == nil {
		_, err = s.ProfileAmong(r.profiles())
	}
	if err != nil {
		return sandbox.Result{}, err
	}
	if err := s.ValidateInputs(); err != nil {
		return sandbox.Result{}, err
	}
	leave, err := r.enter()
	if err != nil {
		return sandbox.Result{}, err
	}
	defer leave()
	imageDir, release, err := r.acquire(ctx, s)
	if err != nil {
		return sandbox.Result{}, err
	}
	defer release()
	return r.run(ctx, s, imageDir)
}

// run runs a valid Spec. imageDir is its unpacked image, or "" for HostRoot. If the Spec
// has no Argv, run builds a sandbox in which nothing runs.
func (r *Runner) run(ctx context.Context, s sandbox.Spec, imageDir string) (sandbox.Result, error) {
	inputs, err := r.inputsOf(s)
	if err != nil {
		return sandbox.Result{}, err
	}
	if s.Warm != nil && copiesWarm(s) == r.ranged {
		return sandbox.Result{}, fmt.Errorf("%w: warm cache directories must be mounted by a worker with root, and copied by one without", sandbox.ErrRefused)
	}
	if !s.OnDisk {
		return r.runOn(ctx, s, imageDir, inputs, nil)
	}
	scratch, why := r.scratch(ctx, s, inputs.diskBytes())
	if why == nil {
		defer scratch.Close()
		return r.runOn(ctx, s, imageDir, inputs, scratch)
	}
	s.OnDisk = false
	res, err := r.run(ctx, s, imageDir)
	res.Note(sandbox.InMemory + ": " + why.Error())
	return res, err
}

// runOn implements run. The command writes to the file system scratch on disk, or to memory if scratch is nil.
func (r *Runner) runOn(ctx context.Context, s sandbox.Spec, imageDir string, inputs inputSetup, scratch *os.File) (sandbox.Result, error) {
	plan, in, err := r.planFor(s, imageDir, inputs, scratch)
	if err != nil {
		return sandbox.Result{}, err
	}
	limits, own := s.Limits, int64(boxProcesses)
	limits.MemoryBytes = limits.Memory() + inputs.memoryBytes()
	if plan.Clock {
		own += faketime.Threads + faketime.LauncherThreads
	}
	if plan.Kept {
		own += box.KeptThreads
	}
	if r.cgroups == nil {
		plan.PollBytes = uint64(limits.MemoryBytes)
	}
	limit := func(resource int, n int64) {
		plan.Limits = append(plan.Limits, box.Limit{Resource: resource, Soft: uint64(n), Hard: uint64(n)})
	}
	if s.Profile.OneUser { // ulimit shows the same on every machine, with and without cgroups
		limit(unix.RLIMIT_SIGPENDING, pendingSignals)
		limit(unix.RLIMIT_NPROC, limits.Pids+own+1) // a cgroup refuses first, and so can report it
	} else if r.cgroups == nil {
		limit(unix.RLIMIT_NPROC, limits.Pids+own)
	}
	k := kind{
		account: s.Account, image: in.image, request: r.request(s, plan), memory: limits.MemoryBytes, cpu: limits.Quota(), pids: limits.Pids + own,
		room: in.encoded,
	}
	for attempt := 1; ; {
		if err := ctx.Err(); err != nil {
			return sandbox.Result{}, err
		}
		res, err := r.attempt(ctx, plan, s, inputs, k)
		if errors.Is(err, errStale) {
			continue // there are only so many kept boxes
		}
		if !errors.Is(err, errSpawnerLost) || attempt == spawnAttempts {
			return res, err
		}
		attempt++
	}
}

// attempt runs s in one box of kind k.
func (r *Runner) attempt(ctx context.Context, plan *box.Plan, s sandbox.Spec, inputs inputSetup, k kind) (res sandbox.Result, err error) {
	c := &command{start: time.Now(), tasks: k.pids, inputs: inputs, raise: func() {}}
	defer r.priorities.Enter()()
	log := sandbox.NewEndedLog(s.Log, s.Limits.LogBytes)
	defer log.End() // adds the end of a long log, after all of it was read
	if c.cell, c.again, err = r.takeBox(k, plan.Kept); err != nil {
		return res, err
	}
	defer func() { err = errors.Join(err, unavailable(r.releaseBox(c))) }()
	if err := c.begin(r, plan, s, log); err != nil {
		return res, err
	}
	ready := func() {
		c.yield(r, s)
		if s.Started != nil {
			if first, ok := c.pid(); ok {
				s.Started(first)
			}
		}
		if len(s.Argv) > 0 && !c.again { // a Spec without Argv only tests whether cgroups work
			r.makeSpare()
		}
	}
	s, err = c.follow(ctx, s, ready)
	c.raise()
	if err != nil {
		return res, err
	}
	c.refused = c.group != nil && c.group.refused() // also without a result, because the box may be kept
	if err := ctx.Err(); err != nil {
		return res, err
	}
	return c.result(ctx, s, log)
}

func unavailable(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", sandbox.ErrUnavailable, err)
}

// command is the state of one command while it runs in a box.
type command struct {
	*cell
	again  bool // the cell has run others before
	logs   logs
	inputs inputSetup
	start  time.Time
	tasks  int64 // the limit of processes and threads, with those of the box

	work      *os.File    // WorkRoot inside the sandbox; nil before the box is ready
	end       *box.Report // how the command ended; nil if it was killed with the box
	sigkilled bool        // the first process ended by SIGKILL, from anyone
	refused   bool        // its cgroup could not start a process or thread
	setup     time.Duration
	timedOut  atomic.Bool

	mu    sync.Mutex
	over  bool   // the cell is for other commands, which stop must not kill
	raise func() // gives the command the usual priority
}

// stop kills the command together with its box.
func (c *command) stop() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.over {
		c.raise() // a process needs a processor to die
		c.kill()
	}
}

// begin sends the command's Plan to the sandbox's first process, and starts to read the command's output.
func (c *command) begin(r *Runner, plan *box.Plan, s sandbox.Spec, log *sandbox.CappedLog) error {
	turn := *plan
	if c.again {
		turn = plan.InRoom()
	}
	trees, err := r.openTrees(&turn)
	if err != nil {
		return err
	}
	defer closeAll(trees)
	owner := -1
	if r.ranged {
		owner = hostUID(s)
	}
	fds, err := c.logs.open(s, log, owner)
	defer closeAll(fds)
	if err != nil {
		return unavailable(err)
	}
	body := []byte(box.PlanMessage)
	if encoded := turn.Encode(); len(encoded) <= box.InlineBytes {
		body = append(body, encoded...)
	} else {
		file, err := memoryFile(encoded)
		if err != nil {
			return unavailable(err)
		}
		defer unix.Close(file)
		fds = append([]int{file}, fds...)
	}
	err = send(c.control, body, append(fds, trees...))
	if errors.Is(err, unix.EPIPE) || errors.Is(err, unix.ECONNRESET) {
		return nil // there is no box any more; follow finds out why
	}
	if err != nil {
		return fmt.Errorf("%w: %w", c.spawnerLost(), err)
	}
	return nil
}

// memoryFile writes b to a file in memory, so that it can be sent as a descriptor, whatever
// its size.
func memoryFile(b []byte) (int, error) {
	fd, err := unix.MemfdCreate("gavel-plan", unix.MFD_CLOEXEC)
	if err != nil {
		return -1, fmt.Errorf("creating the sandbox's plan file: %w", err)
	}
	if _, err := unix.Write(fd, b); err != nil {
		unix.Close(fd)
		return -1, fmt.Errorf("writing the sandbox's plan file: %w", err)
	}
	return fd, nil
}

// follow reads the sandbox's reports until the command and all its descendants are dead. It calls the callback `ready`
// when the command is about to start. The returned Spec also records which declared outputs existed at that time; see
// sandbox.Spec.Observed.
func (c *command) follow(ctx context.Context, s sandbox.Spec, ready func()) (sandbox.Spec, error) {
	cancel := context.AfterFunc(ctx, c.stop)
	defer cancel()
	inTime, grace := func() {}, s.Grace
	var failure error
	_ = c.control.SetReadDeadline(time.Now().Add(setupTimeout)) // this never fails for a socket
	for c.end == nil || !c.end.Kept {
		r, fd, err := c.receive()
		if err != nil {
			if errors.Is(err, os.ErrDeadlineExceeded) {
				failure = fmt.Errorf("%w: setting up the sandbox took longer than %v", sandbox.ErrUnavailable, setupTimeout)
				c.stop()
			} else if !errors.Is(err, io.EOF) {
				failure = unavailable(err)
				c.stop()
			}
			break
		}
		switch r.Kind {
		case box.Spawned:
			c.setPidfd(fd)
		case box.Ready:
			c.work = os.NewFile(uintptr(fd), sandbox.WorkRoot)
			if s, err = c.finishInputs(ctx, s); err != nil {
				failure = err
				c.stop()
			}
			c.setup = time.Since(c.start)
			_ = c.control.SetReadDeadline(time.Time{})
			inTime = s.AtTimeLimit(func() { c.expire(grace) })
			ready()
		case box.SpawnFailed, box.SetupFailed:
			failure = setupFailure(r)
		case box.Killed: // comes after all reports of the box
			c.sigkilled = unix.Signal(r.Code) == unix.SIGKILL
		default:
			c.end = &r
			c.raise()
		}
	}
	inTime()
	if c.end == nil || !c.end.Kept {
		c.awaitDeath()
	}
	c.logs.finish()
	if c.work == nil && c.again && ctx.Err() == nil {
		return s, errStale
	}
	if failure != nil {
		return s, failure
	}
	if c.work == nil && ctx.Err() == nil {
		return s, c.spawnerLost()
	}
	return s, nil
}

// finishInputs completes a command's inputs, and then tells the waiting sandbox to start the command. If the inputs are
// copied, the sandbox has created only empty files, so finishInputs writes their content. It also fills warm directories
// that are copied. If s.Anew is set, the returned Spec records which declared outputs exist already.
func (c *command) finishInputs(ctx context.Context, s sandbox.Spec) (sandbox.Spec, error) {
	if !s.Anew && !c.inputs.copied && !copiesWarm(s) {
		return s, nil
	}
	if err := c.inputs.fill(ctx, s, c.work); err != nil {
		return s, err
	}
	if err := fillWarm(ctx, s, c.work); err != nil {
		return s, err
	}
	s, err := s.Observed(c.work)
	if err == nil {
		_ = send(c.control, []byte(box.GoMessage), nil) // if the box is gone, follow notices
	}
	return s, err
}

// close releases what belongs to the command alone. Its processes must be dead.
func (c *command) close() {
	c.logs.close()
	if c.work != nil {
		c.work.Close() // this also frees the overlay and its memory
	}
}
