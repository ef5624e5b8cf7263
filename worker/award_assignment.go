package worker

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"sync"
	"syscall"
	"time"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/internal/base/retry"
	"gavel/internal/node/diskprobe"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/sandbox"
)

// assignment is the farm's request that this worker run one build, decoded and checked. It does not reveal whether a
// validator belongs to the first group that was drawn, or to a further group that decides a dispute.
type assignment struct {
	id, build     build.ID
	action        cas.Digest
	platform      string
	profile       build.Profile
	builder       bool
	again         bool // this is a recheck: the worker must repeat its earlier run of the build
	rules         build.Rules
	runs          uint32 // the maximum number of runs in a recheck
	vary          build.Dimensions
	started       bool // the farm has already recorded the command's start
	logKey        build.ID
	logBytes      int64     // how many bytes of the command's log the farm keeps; 0 for the default
	sealTo        *build.ID // the key that encrypts stdout and stderr; nil in a private pool
	timeoutMillis int64
	leftMillis    int64 // time from when the worker received the assignment until it expires
	account       string
	isolated      bool   // the result must not be offered for another build
	roster        uint64 // the version of the coordinators' roster when the build began
	early         bool   // deliver the result right after the commitment
	answered      bool   // this worker has already run the shift's rows, to give Bazel provisional (direct) answers
	salts         bool   // the revealed result must include a salted digest of the outputs
	rows          rowSelection
	allowance     allowance
	warm          warmDirs
	// due is nil unless the assignment is deferred, which lets it wait for idle time. due is cancelled when the farm wants it to run now.
	due context.Context
	// start tells the farm, in the background, that the command is starting. Only the first call has an effect. executor.serve sets it.
	start func()
}

func assignmentOf(m *gavelv1.Lease, farmMillis int64) (assignment, error) {
	l := assignment{
		platform: m.Platform, builder: m.Builder, again: m.Again, runs: min(m.Runs, build.RecheckRuns), started: m.Started, rules: build.Rules(m.Rules),
		vary:    build.Dimensions(m.Vary) & build.VaryAll,
		account: string(m.Account), early: m.Early, roster: m.Roster, isolated: m.Isolated, answered: m.Answered, salts: m.Salts,
		rows:      rowSelection{plan: build.RowPlan(m.Rows), mayLeaveOut: m.MayLeaveOut},
		allowance: allowanceOf(m), logBytes: min(max(m.LogBytes, 0), sandbox.DefaultLimits.LogBytes),
		timeoutMillis: m.LeaseMillis, leftMillis: m.LeaseUntilMillis - farmMillis,
	}
	if !l.isolated && build.CheckWarm(m.Warm) == nil && len(m.WarmOwner) > 0 {
		l.warm = warmDirs{string(m.WarmOwner), m.Warm}
	}
	var action build.ID
	if err := errors.Join(idOf(m.Lease, &l.id), idOf(m.Build, &l.build), idOf(m.ActionDigest, &action)); err != nil {
		return l, err
	}
	var err error
	if l.profile, err = build.ParseProfile(m.SandboxProfile); err != nil {
		return l, err
	}
	if l.builder {
		if err := idOf(m.LogKey, &l.logKey); err != nil {
			return l, fmt.Errorf("reading the assignment's log key: %w", err)
		}
	}
	if len(m.SealTo) > 0 {
		l.sealTo = new(build.ID)
		if err := idOf(m.SealTo, l.sealTo); err != nil {
			return l, fmt.Errorf("reading the assignment's key for encrypting stdout and stderr: %w", err)
		}
	}
	l.action = cas.OfSum(action, int64(m.ActionBytes))
	if l.timeoutMillis <= 0 {
		return l, fmt.Errorf("the assignment has an invalid timeout of %d ms", l.timeoutMillis)
	}
	return l, l.action.Validate()
}

// executor carries out assignments: it waits for a slot, runs the build, stores the result and commits to it.
type executor struct {
	id, farm   build.ID
	cluster    Farm
	disk       *diskprobe.Probe
	freeRoom   func(ctx context.Context, failures int) // see worker.freeForBuild
	trials     *selfTest
	slash      *slashStop
	stateDB    records
	jobRunner  JobRunner
	blobs      blobs
	attester   *attester
	classes    classes
	lodge      lodger
	estimates  *estimator
	slots      *slots
	neighbours *neighbourTracker
	idle       *idleTime
	kept       *keptResults
	answers    *answers
	logs       *logStore
	log        *slog.Logger
	metrics    metrics
}

// serve builds an assignment and commits to the result. If an earlier call or an earlier worker process has finished the
// build, serve reuses that result. It returns nil when the assignment needs no more work.
func (w *executor) serve(ctx context.Context, l assignment) error {
	defer func() { // last, so that the commitment does not wait for it
		if err := os.RemoveAll(w.kept.workDir(l.id)); err != nil {
			w.log.Warn("the build's work directory could not be removed", "build", full(l.build), "why", err)
		}
	}()
	defer w.renew(ctx, l)()
	var starting sync.WaitGroup
	defer starting.Wait()
	l.start = sync.OnceFunc(func() {
		if !l.started {
			starting.Go(func() { _ = w.sendStart(ctx, l) }) // sendStart fails only when ctx ends
		}
	})
	var r attemptRecord
	found, err := w.stateDB.Get(bucketAttempts, l.id, &r)
	if err != nil {
		return err
	}
	if found {
		w.log.Info("committing to the saved result of an earlier run", "build", full(l.build), "lease", short(l.id))
	} else if err := w.fulfil(ctx, l, &r); err != nil {
		if ctx.Err() != nil {
			w.log.Info("assignment ended", "build", full(l.build), "lease", short(l.id), "why", context.Cause(ctx))
			return err
		}
		if errors.Is(err, errUnfit) {
			w.metrics.gaveUp()
			return w.abandon(ctx, l, err)
		}
		return err
	} else {
		w.metrics.ended(&r)
	}
	if err = w.commit(ctx, l, &r); errors.Is(err, errUnfit) {
		return w.abandon(ctx, l, err)
	}
	// Deliver also if the assignment was withdrawn, because the commit may have succeeded. The farm withdraws an assignment as soon as it has the
	// commitment, and the withdrawal may cancel ctx before the reply arrives.
	if l.early && (err == nil || errors.Is(context.Cause(ctx), errNotAsked)) {
		w.deliverEarly(ctx, l, &r)
	}
	return err
}

// fulfil fills r with the result to commit to. It runs the build, unless this worker won the auction with a result that it already had.
func (w *executor) fulfil(ctx context.Context, l assignment, r *attemptRecord) error {
	if err := w.stoppedFor(l); err != nil {
		return err
	}
	if l.builder && !l.again {
		f, found, err := w.offeredResult(l.build)
		if err != nil {
			return err
		}
		if found {
			return w.handOver(ctx, l, &f, r)
		}
	}
	return w.produce(ctx, l, r)
}

// produce runs an assignment's build, and saves the data for the commitment in r and in the state database. A deferred
// validation may run while the machine is idle. A validation may also run in an extra slot while the normal ones are
// taken. Any other build waits for a normal slot. An error that wraps errUnfit means that another worker should try.
func (w *executor) produce(ctx context.Context, l assignment, r *attemptRecord) error {
	place := w.slotsFor(ctx, l).queueWhen(ctx, l.due)
	defer place.leave()
	j := &Job{Lease: l.id, Build: l.build, Action: l.action, Platform: l.platform, Builder: l.builder, Again: l.again, Rules: l.rules, Vary: l.vary, Account: l.account, Dir: w.kept.workDir(l.id), Log: io.Discard}
	j.answered, j.rows, j.allowance, j.warm, j.profile = w.useAnswers(l), l.rows, l.allowance, l.warm, l.profile
	var slotted time.Time // when the build got its slot; zero if it began in idle time or in an extra slot
	if l.due != nil {
		j.idle = w.idle.enter(ctx, l.due)
	}
	class := w.classes.beginBuild()
	p, err := w.inIdleTime(ctx, l, j, place)
	if p == nil && err == nil {
		p, err = w.runInExtraSlot(ctx, l, j, place)
	}
	if p == nil && err == nil {
		if err := place.wait(); err != nil {
			return err
		}
		slotted = time.Now()
		j.Begin, j.beside, class = beginWith(l.start), false, w.classes.beginBuild()
		p, err = w.inSlot(ctx, l, j)
	}
	if err == nil {
		err = cmp.Or(w.salt(ctx, l, j, p), w.stoppedFor(l))
	}
	if err != nil {
		return errors.Join(err, os.RemoveAll(j.Dir))
	}
	j.class = class()
	var nonce build.ID
	if _, err := rand.Read(nonce[:]); err != nil {
		return fmt.Errorf("generating a nonce: %w", err)
	}
	if err := w.conclude(l, j, p, nonce, r); err != nil {
		return err
	}
	if l.runs > 1 || slotted.IsZero() || p.Action != nil && p.Action.Rows() > 0 {
		return nil // do not learn from this duration: the job may have run several times, began outside a regular slot, or was a shift
	}
	if err := w.estimates.recordDuration(l.action.Sum(), l.platform, (time.Since(slotted) - p.Varying - p.Fetching - p.Lost).Milliseconds()); err != nil {
		w.log.Warn("the build's duration could not be saved", "why", err)
	}
	return nil
}

// inSlot runs the job in a regular slot. If this is the builder's first run, it also streams the command's log to the farm.
func (w *executor) inSlot(ctx context.Context, l assignment, j *Job) (*Product, error) {
	end := func(context.Context, bool) {}
	if l.builder && !l.again {
		j.Log, end = w.openLog(l)
		j.logBytes = l.logBytes
	}
	p, err := w.repeat(ctx, l, j)
	end(ctx, err == nil) // end the log before the result is saved, because a restarted worker reopens the log only if it has no result
	return p, err
}

// repeat executes j. For a recheck, it runs the job up to l.runs times, and stops when a result differs from
// the one that this worker committed to earlier. Such a difference shows that the build is nondeterministic.
// The farm then does not blame workers for disagreeing.
func (w *executor) repeat(ctx context.Context, l assignment, j *Job) (*Product, error) {
	first, known := build.ID{}, false
	if l.runs > 1 {
		var kept build.ID
		var rows int
		err := w.stateDB.Each(bucketAttempts, func(key build.ID, raw []byte) error {
			var r attemptRecord
			if err := wire.Decode(raw, &r); err != nil || r.Build != l.build {
				return err
			}
			first, known, kept, rows = r.Opening.Summary.Digest(), true, key, len(r.Opening.Rows)
			return nil
		})
		if err != nil {
			return nil, err
		}
		if rows > 0 {
			j.rows.first, j.rows.firstTimes = w.kept.firstRows(kept, rows)
		}
	}
	var last *Product
	for n := uint32(1); ; n++ {
		p, err := w.executeWithRetries(ctx, j)
		if err != nil && last != nil && ctx.Err() == nil {
			return last, nil // a rerun failed on this machine, so keep the previous run's result
		}
		if err != nil || !known || n >= l.runs {
			return p, err
		}
		last = p
		if s := p.Manifest.Summarise(); s.Digest() != first || s.Status.ResourceLimit() {
			return p, nil
		}
	}
}

// executeWithRetries executes j, and retries after an error that may be temporary, up to runTries tries in all. If the sandbox has
// failed, a self-test of the sandbox decides whether another try can help.
func (w *executor) executeWithRetries(ctx context.Context, j *Job) (*Product, error) {
	wait := retryFirst
	for n := 1; ; n++ {
		p, err := w.execute(ctx, j)
		if err == nil || ctx.Err() != nil || errors.Is(err, errUnfit) {
			return p, err
		}
		if errors.Is(err, sandbox.ErrUnavailable) {
			if why := w.trials.try(ctx).why; why != nil && ctx.Err() == nil {
				return nil, fmt.Errorf("%w: %w", errUnfit, why)
			}
		}
		if cas.StoreFailed(err) || errors.Is(err, api.ErrNoCluster) {
			n, wait = n-1, retryFirst // an outage of the farm or its store is not this machine's fault, so the try does not count
		}
		if n == runTries {
			return nil, fmt.Errorf("%w: all %d tries failed: %w", errUnfit, n, err)
		}
		if errors.Is(err, syscall.ENOSPC) && !cas.StoreFailed(err) {
			w.freeRoom(ctx, n)
		}
		w.log.Warn("the build failed, trying again", "build", full(j.Build), "lease", short(j.Lease), "why", err)
		if !retry.Pause(ctx, wait) {
			return nil, ctx.Err()
		}
		wait *= 4
	}
}

// openLog opens the assignment's log. New text is appended to any earlier part that the farm or this machine has. After
// the last write, the caller must call the returned function `end`, and pass whether the build has a result. That
// function does not block: the rest of the log is sent in the background.
func (w *executor) openLog(l assignment) (log io.Writer, end func(ctx context.Context, built bool)) {
	s, again, err := w.logs.open(l)
	if err != nil {
		w.log.Warn("the build's log could not be opened, so the text that the command prints is lost", "build", full(l.build), "lease", short(l.id), "why", err)
		return io.Discard, func(context.Context, bool) {}
	}
	if l.started || again {
		fmt.Fprint(s, "\ngavel: the worker restarted, the command begins again\n")
	}
	return s, func(ctx context.Context, built bool) {
		if !built && ctx.Err() != nil && !errors.Is(context.Cause(ctx), errNotAsked) {
			s.suspend() // the worker is shutting down, and will continue the assignment after its restart
			return
		}
		s.finish()
	}
}

// sendStart tells the farm that the command has started. It is safe to call more than once.
func (w *executor) sendStart(ctx context.Context, l assignment) error {
	return w.sendOrLog(ctx, build.TypeStart, &build.LeaseRef{Build: l.build, Lease: l.id}, l)
}

// sendOrLog is like send, but logs a refusal instead of returning it. So it fails only when ctx ends.
func (w *executor) sendOrLog(ctx context.Context, kind build.Type, m wire.Record, l assignment) error {
	return w.ignoreRefusal(w.send(ctx, kind, m, l), kind, l)
}

// ignoreRefusal logs err and returns nil if err is a refusal by the farm, which the worker cannot act on. It returns any
// other err.
func (w *executor) ignoreRefusal(err error, kind build.Type, l assignment) error {
	if !refused(err) {
		return err
	}
	w.log.Warn("refused", "command", kind, "build", full(l.build), "lease", short(l.id), "why", err)
	return nil
}

// send sends a command until the farm applies it or refuses it permanently, or until ctx ends.
func (w *executor) send(ctx context.Context, kind build.Type, m wire.Record, l assignment) error {
	backoff := retry.Backoff{First: retryFirst, Most: maxRetry}
	for {
		_, err := w.cluster.Do(ctx, kind, m)
		if err == nil || refused(err) {
			return err
		}
		if !backoff.Pause(ctx) {
			return ctx.Err()
		}
		w.log.Warn("sending the command again", "command", kind, "build", full(l.build), "lease", short(l.id), "why", err)
	}
}
