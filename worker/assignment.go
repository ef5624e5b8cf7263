package worker

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/internal/diskprobe"
	"gavel/internal/retry"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// assignment is one build that this worker is asked to run, decoded and checked.
// A validator cannot tell whether it was drawn for the first check or for a panel.
type assignment struct {
	id, build     build.ID
	action        cas.Digest
	platform      string
	builder       bool
	again         bool
	rules         build.Rules
	runs          uint32 // how often a recheck may build, at most
	vary          build.Dimensions
	started       bool
	logKey        build.ID
	sealTo        *build.ID // the key for the streams of an annex; nil in a private pool
	timeoutMillis int64
	leftMillis    int64 // until it expires, counted from when it was received
	account       string
	isolated      bool   // the result must not be sold again
	roster        uint64 // of the coordinators under whom the build began
	early         bool   // deliver the result right after the commitment
	answered      bool   // this worker has given direct answers for the rows
	salts         bool   // the opening needs a salted digest
	rows          rowOrders
	allowance     allowance
	warm          warmOrder
	bidMillis     int64 // the declared time, if this worker has won the build's auction
	// due, unless nil, ends when a deferred assignment becomes an ordinary one.
	due context.Context
}

func assignmentOf(m *gavelv1.Lease, farmMillis int64) (assignment, error) {
	l := assignment{
		platform: m.Platform, builder: m.Builder, again: m.Again, runs: min(m.Runs, build.RecheckRuns), started: m.Started, rules: build.Rules(m.Rules),
		vary:    build.Dimensions(m.Vary) & build.VaryAll,
		account: string(m.Account), early: m.Early, roster: m.Roster, isolated: m.Isolated, answered: m.Answered, salts: m.Salts,
		rows:      rowOrders{plan: build.RowPlan(m.Rows), mayLeaveOut: m.MayLeaveOut},
		allowance: allowanceOf(m), bidMillis: m.DeclaredMillis,
		timeoutMillis: m.LeaseMillis, leftMillis: m.LeaseUntilMillis - farmMillis,
	}
	if !l.isolated && build.CheckWarm(m.Warm) == nil && len(m.WarmOwner) > 0 {
		l.warm = warmOrder{string(m.WarmOwner), m.Warm}
	}
	var action build.ID
	if err := errors.Join(idOf(m.Lease, &l.id), idOf(m.Build, &l.build), idOf(m.ActionDigest, &action)); err != nil {
		return l, err
	}
	if l.builder {
		if err := idOf(m.LogKey, &l.logKey); err != nil {
			return l, fmt.Errorf("log key: %w", err)
		}
	}
	if len(m.SealTo) > 0 {
		l.sealTo = new(build.ID)
		if err := idOf(m.SealTo, l.sealTo); err != nil {
			return l, fmt.Errorf("log key: %w", err)
		}
	}
	l.action = cas.OfSum(action, int64(m.ActionBytes))
	if l.timeoutMillis <= 0 {
		return l, fmt.Errorf("a lease of %d ms", l.timeoutMillis)
	}
	return l, l.action.Validate()
}

// workshop carries out assignments: it waits for a slot, builds, keeps the result and
// commits to it.
type workshop struct {
	id, farm   build.ID
	cluster    Farm
	disk       *diskprobe.Probe
	stateDB    records
	executor   Executor
	blobs      blobs
	attester   *attester
	classes    classes
	lodge      lodger
	estimates  estimator
	slots      *slots
	neighbours *neighbours
	idle       *idleTime
	kept       *kept
	answers    *answers
	logs       *logStore
	log        *slog.Logger
	metrics    metrics
}

// serve builds an assignment and commits to the result. A result that an earlier process or
// try finished is not built again. It returns nil when nothing more is to be done for the
// assignment.
func (w *workshop) serve(ctx context.Context, l assignment) error {
	defer w.renew(ctx, l)()
	var r attemptRecord
	found, err := w.stateDB.Get(shelfAttempts, l.id, &r)
	if err != nil {
		return err
	}
	if found {
		w.log.Info("commits to what it finished before", "build", full(l.build), "lease", short(l.id))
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
	// The farm stops asking for the assignment when it has the commitment, and that news may overtake the receipt.
	if l.early && (err == nil || errors.Is(context.Cause(ctx), errNotAsked)) {
		w.deliverEarly(ctx, l, &r)
	}
	return err
}

// fulfil makes the result to commit to. It builds, or takes the finished result that the
// winning bid offered.
func (w *workshop) fulfil(ctx context.Context, l assignment, r *attemptRecord) error {
	if l.builder && !l.again {
		f, found, err := w.sold(l.build)
		if err != nil {
			return err
		}
		if found {
			return w.handOver(ctx, l, &f, r)
		}
	}
	return w.produce(ctx, l, r)
}

// produce builds, in a slot, an extra slot or idle time, and writes all that is needed to commit to
// r and to the state database. An error that wraps errUnfit means that another worker should try.
func (w *workshop) produce(ctx context.Context, l assignment, r *attemptRecord) error {
	place := w.slotsFor(ctx, l).queueWhen(ctx, l.due)
	defer place.leave()
	j := &Job{Lease: l.id, Build: l.build, Action: l.action, Platform: l.platform, Builder: l.builder, Again: l.again, Rules: l.rules, Vary: l.vary, Account: l.account, Dir: w.kept.work(l.id), Log: io.Discard}
	j.answered, j.rows, j.allowance, j.warm = w.useAnswers(l), l.rows, l.allowance, l.warm
	started := l.started
	begin := func(ctx context.Context) func() error { return w.begin(ctx, l, &started) }
	var slotted time.Time // zero for a build that began outside the slots
	if l.due != nil {
		j.idle = w.idle.enter(ctx, l.due)
	}
	class := w.classes.beginBuild()
	p, err := w.inIdleTime(ctx, l, j, place, begin)
	if p == nil && err == nil {
		p, err = w.beside(ctx, l, j, place, begin)
	}
	if p == nil && err == nil {
		if err := place.wait(); err != nil {
			return err
		}
		slotted = time.Now()
		j.Begin, j.beside, class = begin, false, w.classes.beginBuild()
		p, err = w.inSlot(ctx, l, j)
	}
	if err == nil {
		err = w.salt(ctx, l, j, p)
	}
	if err != nil {
		return errors.Join(err, os.RemoveAll(j.Dir))
	}
	j.class = class()
	var nonce build.ID
	if _, err := rand.Read(nonce[:]); err != nil {
		return fmt.Errorf("making a nonce: %w", err)
	}
	if err := w.conclude(l, j, p, nonce, r); err != nil {
		return err
	}
	w.noteOverrun(l, p)
	if l.runs > 1 || slotted.IsZero() || p.Action != nil && p.Action.Rows() > 0 {
		return nil // not a usual duration: several builds, one that others slowed down, or a shift
	}
	if err := w.estimates.learn(l.action.Sum(), l.platform, (time.Since(slotted) - p.Varying - p.Fetching - p.Lost).Milliseconds()); err != nil {
		w.log.Warn("duration is not remembered", "why", err)
	}
	return nil
}

// inSlot builds in a slot and sends the log to the farm.
func (w *workshop) inSlot(ctx context.Context, l assignment, j *Job) (*Product, error) {
	end := func(context.Context, bool) {}
	if l.builder && !l.again {
		j.Log, end = w.openLog(l)
	}
	p, err := w.repeat(ctx, l, j)
	end(ctx, err == nil) // must come before the state database has the result; from then on no process opens the log again
	return p, err
}

// repeat executes j. A recheck is executed up to l.runs times, until a result differs from
// the first one that this worker committed to. Such a result shows that the build depends
// on chance, and clears workers whose result differed by accident.
func (w *workshop) repeat(ctx context.Context, l assignment, j *Job) (*Product, error) {
	first, known := build.ID{}, false
	if l.runs > 1 {
		var kept build.ID
		var rows int
		err := w.stateDB.Each(shelfAttempts, func(key build.ID, raw []byte) error {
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
			j.rows.first, j.rows.firstTimes = w.kept.firstRows(kept, rows), readRowTimes(w.kept.path(kept))
		}
	}
	var last *Product
	for n := uint32(1); ; n++ {
		p, err := w.try(ctx, j)
		if err != nil && last != nil && ctx.Err() == nil {
			return last, nil // a fault of this machine must not discard the earlier result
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

// try executes j and repeats it up to runTries times after errors that may pass.
func (w *workshop) try(ctx context.Context, j *Job) (*Product, error) {
	wait := retryFirst
	for n := 1; ; n++ {
		p, err := w.executor.Execute(ctx, j)
		if err == nil || ctx.Err() != nil || errors.Is(err, errUnfit) {
			return p, err
		}
		if cas.StoreFailed(err) {
			n, wait = n-1, retryFirst // this is no fault of this machine
		}
		if n == runTries {
			return nil, fmt.Errorf("%w: after %d tries: %w", errUnfit, n, err)
		}
		w.log.Warn("building failed, tries again", "build", full(j.Build), "lease", short(j.Lease), "why", err)
		if !retry.Pause(ctx, wait) {
			return nil, ctx.Err()
		}
		wait *= 4
	}
}

// openLog begins the log of the assignment. If the farm or this machine has an earlier
// part, the log continues after it. The caller must call end after the last write, with
// whether there is a result. end does not wait: the rest of the log is sent in the
// background.
func (w *workshop) openLog(l assignment) (log io.Writer, end func(ctx context.Context, built bool)) {
	s, again, err := w.logs.open(l)
	if err != nil {
		w.log.Warn("the build has no log", "build", full(l.build), "lease", short(l.id), "why", err)
		return io.Discard, func(context.Context, bool) {}
	}
	if l.started || again {
		fmt.Fprint(s, "\ngavel: the worker restarted, the command begins again\n")
	}
	return s, func(ctx context.Context, built bool) {
		if !built && ctx.Err() != nil && !errors.Is(context.Cause(ctx), errNotAsked) {
			s.leave() // this process ends, and the next one continues the assignment
			return
		}
		s.finish()
	}
}

// begin tells the farm in the background that the command begins. It sets done once the
// farm has answered.
func (w *workshop) begin(ctx context.Context, l assignment, done *bool) (wait func() error) {
	if *done {
		return func() error { return nil }
	}
	heard := make(chan error, 1)
	go func() { heard <- w.insist(ctx, build.TypeStart, &build.LeaseRef{Build: l.build, Lease: l.id}, l) }()
	return func() error {
		err := <-heard
		*done = err == nil
		return err
	}
}

// conclude makes the commitment to a product: the opening with the given nonce, its
// signature and its encrypted copy for the coordinators. All is on disk when it returns.
func (w *workshop) conclude(l assignment, j *Job, p *Product, nonce build.ID, r *attemptRecord) error {
	o := build.Opening{
		Summary: p.Manifest.Summarise(), StartedWallMillis: p.Started.UnixMilli(), FinishedWallMillis: p.Finished.UnixMilli(), Nonce: nonce,
		Findings: p.Findings, Warm: p.Warm, Work: build.Work{Millis: workMillis(j.Rules, p.ran)},
	}
	if l.salts {
		o.Work.Salted = p.Salted
	}
	leftOut, err := describe(l, j, p, &o)
	if err != nil {
		return err
	}
	if o.Signature, err = w.attester.sign(j, p, &o); err != nil {
		return err
	}
	commitment := o.Commitment(w.farm, w.id, j.Build)
	lodged, err := w.lodge(l, commitment, &o)
	if err != nil {
		return err
	}
	if err := w.kept.keep(j.Lease, p.Manifest); err != nil {
		return err
	}
	*r = attemptRecord{
		Build: j.Build, Action: l.resoldAs(), Builder: j.Builder, Class: j.class, Commitment: commitment, Lodged: lodged,
		LeftOut: leftOut, Opening: o, LeaseMillis: l.timeoutMillis, WallMillis: time.Now().UnixMilli(),
	}
	if leftOut != "" || l.rows.plan != "" || p.Annex != nil || p.Warm {
		r.Action = build.ID{} // it cannot be sold: it lacks the outputs of some rows, its streams are for one key, or it was warm
	}
	return w.stateDB.Put(shelfAttempts, j.Lease, r)
}

// commit sends the commitment until the farm accepts or refuses it.
func (w *workshop) commit(ctx context.Context, l assignment, r *attemptRecord) error {
	m := &build.Commit{Build: l.build, Lease: l.id, Commitment: r.Commitment, Lodged: r.Lodged, LeftOut: r.LeftOut}
	if err := w.classes.asClass(ctx, r.Class, func() error { return w.insist(ctx, build.TypeCommit, m, l) }); err != nil {
		return err
	}
	w.log.Info("committed", "build", full(l.build), "lease", short(l.id), "commitment", short(r.Commitment))
	return nil
}

// abandon gives the assignment up, so that the farm need not wait until it expires.
func (w *workshop) abandon(ctx context.Context, l assignment, why error) error {
	w.log.Error("gives the assignment up", "build", full(l.build), "lease", short(l.id), "why", why)
	return w.insist(ctx, build.TypeAbandon, &build.LeaseRef{Build: l.build, Lease: l.id}, l)
}

// insist sends a command until it is applied or refused for good. A refusal is only logged,
// since the worker can do nothing about it. The only error is that of ctx.
func (w *workshop) insist(ctx context.Context, kind build.Type, m wire.Record, l assignment) error {
	backoff := retry.Backoff{First: retryFirst, Most: retryMost}
	for {
		_, err := w.cluster.Do(ctx, kind, m)
		if err == nil {
			return nil
		}
		if refused(err) {
			w.log.Warn("refused", "command", kind, "build", full(l.build), "lease", short(l.id), "why", err)
			return nil
		}
		if !backoff.Pause(ctx) {
			return ctx.Err()
		}
		w.log.Warn("sends again", "command", kind, "build", full(l.build), "lease", short(l.id), "why", err)
	}
}
