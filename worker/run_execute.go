package worker

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"path/filepath"
	"time"

	"gavel/api/action"
	"gavel/cas"
	"gavel/internal/protocol/sideoutputs"
	"gavel/raftfsm/build"
	"gavel/sandbox"
	"gavel/worker/engine"
	"gavel/worker/warmdirs"
)

// errUnfit is wrapped by errors that a retry on this worker cannot fix. The worker then abandons the assignment.
var errUnfit = engine.ErrUnfit

// blobs reads the blobs that an assignment lets this worker see, and uploads outputs.
type blobs interface {
	// Read returns a small blob after verifying its digest.
	Read(ctx context.Context, d cas.Digest) ([]byte, error)
	// Tree returns a read-only directory that holds the tree under root, and exists until release is called. The files belong to
	// the user that the sandbox needs. The parameter epoch is their modification time, in Unix seconds. If profile p gives the
	// sandbox only one user, Tree writes the files as an unprivileged worker would.
	Tree(ctx context.Context, root cas.Digest, epoch int64, p build.Profile) (dir string, release func(), err error)
	// Files returns the files of the tree under root.
	Files(ctx context.Context, root cas.Digest) ([]cas.Digest, error)
	// CopyBytes returns how much memory a copy of the tree takes.
	CopyBytes(ctx context.Context, root cas.Digest) (int64, error)
	// Prefetch downloads the whole tree under root, so that later calls of Tree for its subtrees need no download.
	Prefetch(ctx context.Context, root cas.Digest) error
	cas.Uploader
}

// Job holds the parameters of an assignment while it is being built.
type Job struct {
	Lease, Build build.ID
	Action       cas.Digest
	Platform     string
	Builder      bool
	Again        bool
	Rules        build.Rules      // the build's rules version, which decides the format of the provenance statement
	Vary         build.Dimensions // the aspects of the environment to vary in additional builds; 0 means no such builds
	// Account identifies the build's requester. It is empty if the farm does not reveal the requester.
	Account string
	// Dir is used by this job alone. Outputs go to Dir/outputs.
	Dir string
	// Log receives the text that the command prints.
	Log      io.Writer
	logBytes int64 // how many bytes of the log are kept; 0 for the default
	// Begin tells the farm, in the background, that the command is starting. The returned function `wait` returns at once.
	// Nobody needs to wait: if the farm refuses a commitment because it has not heard of the start, the worker reports
	// the start and commits again.
	Begin func(ctx context.Context) (wait func() error)

	// Direct is true if the job computes a direct answer, a provisional result for Bazel. The farm has no build for such a
	// job yet, so the fields Build and Lease are random.
	Direct bool

	class  string    // the worker's class (which identifies its tools) when the result was built
	beside bool      // the job begins in an extra slot, beyond the worker's regular slots
	idle   *idleTurn // nil unless the job begins in idle time
	from   blobs     // the source of the job's inputs; nil for the usual source
	// answered is for a job that contains many short actions, passed as `rows`. It finds the actions that this worker has
	// already run to give a direct answer, and moves their outputs into dir. It may be nil.
	answered  func(rows []*action.Action, dir string) (answeredRows, error)
	rows      rowSelection // set only for a shift
	allowance allowance
	warm      warmDirs
	profile   build.Profile // the sandbox profile for all commands of the job
	// smallBytes is the memory of the job's small slot, or 0. Such a job takes nothing from the worker's memory budget.
	smallBytes int64
}

// beginWith returns a Job.Begin that calls start, which must not block.
func beginWith(start func()) func(context.Context) func() error {
	return func(context.Context) func() error {
		start()
		return func() error { return nil }
	}
}

// Outputs returns the directory for the command's outputs.
func (j *Job) Outputs() string { return filepath.Join(j.Dir, outputsName) }

// Product is the result of a job.
type Product struct {
	Action   *action.Action
	Manifest *build.Manifest
	// Annex lists the outputs that workers do not compare, such as printed text and reports, if the action asks for them.
	// Their content is in the directory Job.Spool, and is not encrypted yet.
	Annex *sideoutputs.Annex
	// Started and Finished are the wall-clock times before and after the command.
	Started, Finished time.Time
	// Findings are the results of rebuilding in varied environments. Varying is how long those builds took.
	Findings build.Findings
	Varying  time.Duration
	// Fetching is how long the download of the image took. It does not count towards the build's usual
	// duration, because the worker keeps the image for the next build.
	Fetching time.Duration
	// Lost is an upper bound on how long the command was delayed by other builds that ran in extra slots.
	Lost time.Duration
	// Salted is the salted digest that proves that the worker has the outputs. If an Executor leaves it zero, the worker hashes Job.Outputs.
	Salted build.ID
	// Warm is true if the command ran with directories that were kept from earlier builds.
	Warm bool

	ran   time.Duration // the command's run time without sandbox setup; for a shift, the sum over all rows
	shift *shiftRows    // nil unless the action is a shift
	small *contents     // small outputs that are held in memory; a pointer, so that Product stays comparable

	printed *bytes.Buffer // the log; nil for a shift, and if the log was streamed
}

// JobRunner builds a job.
type JobRunner interface {
	Execute(ctx context.Context, j *Job) (*Product, error)
}

// sandboxRunner is the default Executor. It fetches the inputs, runs the command in a sandbox and reads
// the outputs.
type sandboxRunner struct {
	blobs        blobs
	runner       sandbox.Runner
	images       *imageFetcher   // nil if the runner does not accept images
	caches       *warmdirs.Store // nil if builds are always cold
	log          *slog.Logger
	neighbours   *neighbourTracker
	memory       *memory
	machineBytes func(limit int64) int64 // see Config.machineBytesFor; may be nil
	rowsAtOnce   int                     // how many rows of a shift run in parallel, if memory allows
	otherBuilds  int                     // how many other builds may run at the same time, including extra slots
	// inlines lets small outputs stay in memory. It is false if the worker has a custom Executor, which may expect all
	// outputs on disk.
	inlines bool
	copies  bool // see sandbox.Description.CopiesInputs
}

// Execute implements Executor. An error that wraps errUnfit must not be retried.
func (s *sandboxRunner) Execute(ctx context.Context, j *Job) (*Product, error) {
	own := *s
	s = &own
	if j.from != nil {
		s.blobs = j.from
	}
	if s.images != nil && !j.Direct { // a direct answer may not download an image
		s.runner = refetchingRunner{s.runner, s.images}
	}
	if j.idle != nil {
		s.runner = yieldingRunner{s.runner, j.idle.low}
	}
	small := contents{}
	if s.inlines && j.Vary == 0 { // outputs stay on disk if the environment is varied, because they are compared file by file
		s.runner = newInliningRunner(s.runner, j, small)
	}
	if j.smallBytes > 0 {
		s.runner = smallRunner{s.runner, j.smallBytes - s.smallCopyBytes(j)}
	}
	runner := &sizedRunner{Runner: s.runner, allowance: j.allowance, machineBytes: s.machineBytes, profile: sandbox.Profile(j.profile), ran: map[string]time.Duration{}}
	s.runner = runner
	a, err := engine.FetchAction(ctx, s.blobs, j.Action)
	if err != nil {
		return nil, err
	}
	if a.Root != j.Platform {
		return nil, fmt.Errorf("%w: the assignment is for platform %s, but the action is for %s", errUnfit, j.Platform, a.Root)
	}
	if j.Direct { // the image must be here already: a direct answer cannot wait for a download, and has no assignment to authorise one
		if lacks, err := s.images.lacks(ctx, a.Root); err != nil || lacks {
			return nil, cmp.Or(err, fmt.Errorf("image %s has not been fetched yet", a.Root))
		}
	}
	if a.Rows() > 0 { // a shift never uses warm caches
		if err := s.images.provide(ctx, a.Root, runner.profile); err != nil {
			return nil, err
		}
		return s.shift(ctx, j, a, runner, small)
	}
	asked := time.Now()
	if err := s.images.provide(ctx, a.Root, runner.profile); err != nil {
		return nil, err
	}
	fetching := time.Since(asked)
	dir, release, err := s.blobs.Tree(ctx, a.InputRoot, a.InputEpoch(), j.profile)
	if err != nil {
		return nil, fmt.Errorf("fetching the input tree: %w", err)
	}
	defer release()
	if err := s.checkDependencies(ctx, a); err != nil {
		return nil, err
	}
	if err := engine.ClearDir(j.Outputs()); err != nil {
		return nil, err
	}
	spool, err := j.emptySpool(a)
	if err != nil {
		return nil, err
	}
	spec := engine.Spec(a, dir, j.Outputs())
	spec.Log, spec.Limits.LogBytes, spec.Account = j.Log, j.logBytes, j.Account
	spec.Profile = runner.profile // explore needs it to know how many CPUs the command sees
	memory, err := s.memoryOf(ctx, j, a)
	if err != nil {
		return nil, err
	}
	key := s.warmKey(j, a, &spec)
	leave, err := s.reserveMemory(ctx, j, key, memory)
	if err != nil {
		return nil, err
	}
	defer leave()
	cool := s.warmUp(ctx, j, key, &spec)
	p := &Product{Action: a, Started: time.Now(), Fetching: fetching, Warm: spec.Warm != nil, small: &small}
	s.log.Info("command begins", "build", full(j.Build), "lease", short(j.Lease))
	j.Begin(ctx)
	lost := s.neighbours.total()
	begun := time.Now()
	res, err := engine.Perform(ctx, s.runner, a, spec, spool)
	cool(err == nil)
	if err != nil {
		return nil, err
	}
	p.Manifest, p.Finished, p.Lost = res.Manifest, begun.Add(res.Took), min(res.Took, s.neighbours.total()-lost)
	p.ran = time.Duration(res.RunNanos)
	s.log.Info("command ended", "build", full(j.Build), "lease", short(j.Lease), "status", engine.Statuses[res.Status],
		"exit_code", res.ExitCode, "setup_us", res.SetupNanos/1000, "run_us", res.RunNanos/1000)
	if len(res.Notes) > 0 {
		_, _ = j.Log.Write(res.Remarks()) // a failed log write does not fail the build
	}
	if spool != "" {
		p.Annex = &sideoutputs.Annex{Runs: []sideoutputs.Run{res.Run}}
	}
	if j.Vary == 0 {
		return p, nil
	}
	began := time.Now()
	p.Findings, err = s.explore(ctx, j, a, spec, p.Manifest)
	p.Varying = time.Since(began)
	return p, err
}

// memoryOf returns how much of the machine's memory the command of an action may take: its limit, and
// a copy of its inputs. Every runner makes such a copy for varied builds. It is 0 in a small slot.
func (s *sandboxRunner) memoryOf(ctx context.Context, j *Job, a *action.Action) (int64, error) {
	if j.smallBytes > 0 {
		return 0, s.checkSmallCopy(ctx, j, a)
	}
	limit := j.allowance.limits(a).MemoryBytes
	if !s.copies && j.Vary == 0 {
		return limit, nil
	}
	copied, err := s.copyBytes(ctx, a)
	if errors.Is(err, errUnfit) && !s.copies {
		return limit, nil // the fixed environment needs no copy, and rebuild makes none that is too large
	}
	return limit + copied, err
}

// copyBytes returns how much memory a copy of an action's inputs takes. The error wraps errUnfit if the worker has less.
func (s *sandboxRunner) copyBytes(ctx context.Context, a *action.Action) (int64, error) {
	copied, err := s.blobs.CopyBytes(ctx, a.InputRoot)
	if err != nil {
		return 0, fmt.Errorf("listing the input tree: %w", err)
	}
	if copied > s.memory.maxCopy {
		return 0, fmt.Errorf("%w: a copy of the inputs takes %d bytes of memory, but this worker has %d for it; upload less, or raise the worker's memory_bytes", errUnfit, copied, s.memory.maxCopy)
	}
	return copied, nil
}

// checkDependencies refuses an action that declares a package as a dependency but lacks it in its inputs. Otherwise this
// worker would sign a false provenance statement.
func (s *sandboxRunner) checkDependencies(ctx context.Context, a *action.Action) error {
	if len(a.Dependencies) == 0 {
		return nil
	}
	files, err := s.blobs.Files(ctx, a.InputRoot)
	if err != nil {
		return fmt.Errorf("listing the input tree: %w", err)
	}
	if absent := a.Absent(files); absent != nil {
		return fmt.Errorf("%w: the action declares the dependency %s, which is not among its inputs", errUnfit, absent.URL)
	}
	return nil
}
