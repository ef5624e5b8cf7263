package build

import (
	"cmp"
	"slices"

	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// An assignment asks one worker to run the build once. The worker starts it, sends heartbeats, and commits to a result. If it
// falls silent or gives up, another worker takes its place.

// maxAttemptMillis returns the longest time that an attempt may take. It adds up the time limit for each run that the attempt may
// need, a grace period, and some time for each MB of input.
func (b *Build) maxAttemptMillis(e *Env, round Round, seat uint32) int64 {
	builds := int64(b.maxRuns(round))
	if b.varies(round, seat) {
		builds = VariedBuilds
	}
	return builds*e.Pool.LimitMillis(&b.Terms) + e.Params.GraceMillis + megabytes(b.Terms.InputBytes)*e.Params.MillisPerMB
}

// assign gives a worker an assignment.
func (b *Build) assign(e *Env, round Round, seat uint32, c Candidate, hold escrow.TransferID) {
	ordinal := uint32(0)
	for i := range b.Attempts {
		if b.Attempts[i].Worker == c.Worker {
			ordinal++
		}
	}
	b.Attempts = append(b.Attempts, Attempt{
		Round: round, Seat: seat, Worker: c.Worker, Ordinal: ordinal, Domain: c.Domain, State: AttemptAssigned, Hold: hold,
		AssignedAt: e.Now,
	})
	if !b.deferLast(e) {
		b.engage(e, &b.Attempts[len(b.Attempts)-1])
	}
}

// engage starts the timers of an assignment. A drawn worker may be busy, so the assignment's time limit also covers the
// work that the worker has to do first. When the worker starts the assignment, the limit is reset to cover this build
// alone.
func (b *Build) engage(e *Env, a *Attempt) {
	waiting := int64(0)
	if w := e.Worker(a.Worker); w != nil {
		waiting = int64(w.Engaged)
	}
	a.LeaseUntil, a.BoundUntil = e.Now+b.Lease(e.Params), e.Now+b.maxAttemptMillis(e, a.Round, a.Seat)*(1+waiting)
	if waiting > 0 && b.Rules.Has(RuleEarlierRunsAwaited) { // a long worker timeout puts the first heartbeat far off
		a.BoundUntil += b.lackingMillis(e, a)
	}
	e.engage(a.Worker)
}

// megabytes converts bytes to MB, rounded up.
func megabytes(n uint64) int64 { return int64((n + 1<<20 - 1) >> 20) }

// Start records that a worker has started to run the command of its assignment, and renews the assignment's timeout.
func (b *Build) Start(e *Env, worker, lease ID) Outcome {
	a := b.Attempt(lease)
	if out := a.checkActiveFor(worker); out.Code != Done {
		return out
	}
	if a.State == AttemptAssigned {
		b.Undefer(e, a)
		a.State, a.StartedAt, a.BoundUntil = AttemptStarted, e.Now, e.Now+b.maxAttemptMillis(e, a.Round, a.Seat)
		switch {
		case b.State == Awarded:
			b.State = Running
		case b.State == Drawn:
			b.State = Validating
		}
	}
	a.LeaseUntil = e.Now + b.Lease(e.Params)
	return Outcome{Subject: lease}
}

// checkActiveFor checks that the assignment is active and belongs to the worker.
func (a *Attempt) checkActiveFor(worker ID) Outcome {
	switch {
	case a == nil || a.Worker != worker:
		return Refuse(CodeNotAllowed, "this worker has no such assignment")
	case !a.Active():
		return Refuse(CodeStale, "the assignment is over: its state is %v", a.State)
	}
	return Outcome{}
}

// Heartbeat renews the timeout of an active assignment, or of the worker that uploads the outputs.
func (b *Build) Heartbeat(e *Env, worker, lease ID) Outcome {
	a := b.Attempt(lease)
	if b.State.Delivering() && a != nil && a == &b.Attempts[b.Uploader] && a.Worker == worker {
		a.LeaseUntil = max(a.LeaseUntil, e.Now+b.Lease(e.Params)) // the last uploader's lease is longer
		return Outcome{Subject: lease}
	}
	if out := a.checkActiveFor(worker); out.Code != Done {
		return out
	}
	b.shareTime(e, a)
	b.waitInLine(e, a)
	a.LeaseUntil = e.Now + b.Lease(e.Params)
	return Outcome{Subject: lease}
}

// Commit finishes an assignment. It records the worker's commitment to its result, and the result encrypted to the
// coordinators.
func (b *Build) Commit(e *Env, worker ID, m *Commit) Outcome {
	a := b.Attempt(m.Lease)
	if a != nil && a.Worker == worker && a.Commitment == m.Commitment && a.CommittedAt > 0 {
		return Outcome{Subject: m.Lease}
	}
	if out := a.checkActiveFor(worker); out.Code != Done {
		return out
	}
	if a.State != AttemptStarted && !b.isProvisionalRebuild(a) { // a rebuild in idle time is started by its commitment
		return Refuse(CodeWrongState, "a worker must start an assignment before committing to a result")
	}
	lodged := Lodgement{beforeRows: !b.Rules.Has(RuleRowsCompared)}
	if err := wire.Decode(m.Lodged, &lodged); err != nil {
		return Refuse(CodeMalformed, "cannot decode the sealed result: %v", err)
	}
	if len(lodged.Sealed) != len(e.Coordinators) {
		return Refuse(CodeMalformed, "the result is sealed for %d coordinators, want %d", len(lodged.Sealed), len(e.Coordinators))
	}
	if promised := b.promisedResult(a); promised != (ID{}) && promised != m.Commitment {
		return Refuse(CodeNoMatch, "the commitment differs from the result that this worker promised in its winning bid")
	}
	if w := e.Peek(worker); w != nil && a.Round != RoundRecheck && b.changedMachine(e, w) {
		b.lapse(e, a) // a result of other tools or another sandbox can neither count against its worker nor acquit it
		return Outcome{Subject: m.Lease}
	}
	if m.LeftOut != "" {
		if !b.MayLeaveOut(a, e.Pool) {
			return Refuse(CodeNotAllowed, "a builder may leave rows out only in a private pool, and only if the builder gave no direct answers")
		}
		b.LeftOut = m.LeftOut
	}
	if a.State == AttemptAssigned {
		b.Start(e, worker, m.Lease)
	}
	a.State, a.CommittedAt, a.Commitment, a.Lodged = AttemptCommitted, e.Now, m.Commitment, m.Lodged
	if w := e.Worker(worker); w != nil {
		a.Class = w.Class
	}
	e.release(worker)
	if a.Round == RoundFirst && a.Seat == 0 {
		b.State = Committed
	} else {
		b.advance(e)
	}
	return Outcome{Subject: m.Lease}
}

// promisedResult returns the commitment to an already finished result that the builder's winning bid contained. It returns
// zero if the bid had none, or if a is not the builder's attempt.
func (b *Build) promisedResult(a *Attempt) ID {
	if a.Round != RoundFirst || a.Seat != 0 || b.Posted || int(b.Winner) >= len(b.Bids) {
		return ID{}
	}
	return b.Bids[b.Winner].Result
}

// Abandon lets a worker give up its assignment. The worker pays the same as if the assignment had timed out, and is not
// tried again for this build.
func (b *Build) Abandon(e *Env, worker, lease ID) Outcome {
	a := b.Attempt(lease)
	if out := a.checkActiveFor(worker); out.Code != Done {
		return out
	}
	a.GaveUp = b.Rules.Has(RuleSilentTriedAgain)
	b.lapse(e, a)
	return Outcome{Subject: lease}
}

// lapse ends an attempt whose worker gave up or did not answer in time, and marks the worker as absent. A builder
// counts as having defaulted. A validator or panel member is replaced. A missing recheck is not replaced. It shows no
// difference from the worker's first result, but it does not count as repeating that result either.
func (b *Build) lapse(e *Env, a *Attempt) {
	b.Undefer(e, a)
	a.State = AttemptSilent
	e.release(a.Worker)
	if w := e.Worker(a.Worker); w != nil {
		w.Absent = true
	}
	switch {
	case a.Round == RoundRecheck:
		if e.Pool.PaysByTime() {
			b.forfeitSilence(e, a)
		}
		b.advance(e)
	case a.Seat == 0:
		b.replaceBuilder(e, a)
	default:
		b.silentSeat(e, a)
	}
}

// replaceBuilder finds a new builder after the winner gave up or fell silent before committing to a result.
func (b *Build) replaceBuilder(e *Env, a *Attempt) {
	switch {
	case e.Pool.Lane.Draws():
		b.forfeitSilence(e, a)
		b.awardToNextDrawn(e)
		return
	case b.Posted:
		b.forfeitSilence(e, a)
		e.Market.unallot(e, b)
		b.requeue(e)
		return
	}
	penalty := Penalty{Worker: a.Worker, Reference: b.Reference}
	if b.Rules.Has(RuleFinesFollowPay) { // the successor costs the requester no more, so the penalty holds nothing
		b.forfeitSilence(e, a)
	} else {
		penalty.Hold, a.Hold = a.Hold, noHold
	}
	b.Bids[b.Winner].Defaulted = true
	b.Penalties = append(b.Penalties, penalty)
	b.award(e)
}

// Lease returns the build's worker timeout: how long a worker may send no heartbeat before it loses its assignment. A
// build keeps the timeout that applied when it was submitted.
func (b *Build) Lease(p *Params) int64 { return cmp.Or(b.LeaseMillis, p.LeaseMillis) }

// shareTime extends the time limit of a started attempt whose worker runs more builds at once than it has slots for. It
// is called at each heartbeat, and applies under RuleSeatsBeside.
//
// Such a worker divides its time among its builds. For example, with 2 slots and 4 builds each build gets only half of
// the time. The limit is then extended by half of the time since the last heartbeat.
func (b *Build) shareTime(e *Env, a *Attempt) {
	if !b.Rules.Has(RuleSeatsBeside) || a.State != AttemptStarted {
		return
	}
	if w := e.Peek(a.Worker); w != nil && w.Engaged > w.Slots {
		passed := e.Now - (a.LeaseUntil - b.Lease(e.Params))
		a.BoundUntil += passed * int64(w.Engaged-w.Slots) / int64(w.Engaged)
	}
}

// waitInLine extends the time limit of an attempt that has not started, while its worker runs an earlier assignment. A
// short build may have to wait for the slot or the memory of a long one. It is called at each heartbeat, and applies
// under RuleEarlierRunsAwaited.
//
// A worker may learn of two assignments in either order, so one that came a worker timeout later counts as earlier too.
// Still later ones do not count, so the wait has an end.
func (b *Build) waitInLine(e *Env, a *Attempt) {
	if !b.Rules.Has(RuleEarlierRunsAwaited) || a.State != AttemptAssigned || a.Deferred || b.lackingMillis(e, a) == 0 {
		return
	}
	earlier := func(other Attempt) bool {
		return other.Worker == a.Worker && other.State == AttemptStarted && other.AssignedAt <= a.AssignedAt+b.Lease(e.Params)
	}
	if slices.ContainsFunc(e.BuildsOf(a.Worker), func(other *Build) bool { return slices.ContainsFunc(other.Attempts, earlier) }) {
		a.BoundUntil += b.lackingMillis(e, a)
	}
}

// lackingMillis returns what the time limit of a waiting attempt lacks, if the attempt's own time is to be left at the next
// heartbeat. The result is a multiple of that own time, which an audit checks.
func (b *Build) lackingMillis(e *Env, a *Attempt) int64 {
	own := b.maxAttemptMillis(e, a.Round, a.Seat)
	lacking := max(0, e.Now+b.Lease(e.Params)+own-a.BoundUntil)
	return (lacking + own - 1) / own * own
}

// dismiss ends the build's assignments that are still active, at no cost to their workers.
func (b *Build) dismiss(e *Env) {
	for i := range b.Attempts {
		if a := &b.Attempts[i]; a.Active() {
			b.Undefer(e, a)
			a.State = AttemptReleased
			e.release(a.Worker)
		}
	}
}
