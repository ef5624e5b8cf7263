package build

import (
	"slices"

	"gavel/raftfsm/draw"
	"gavel/raftfsm/escrow"
)

// This file says what runs earn and owe in a pool that pays by time. settle_builderrate.go has the builder's rate.

// clockSlackMillis is by how much a worker's reported running time may exceed the farm time that has passed. The slack
// is needed because farm time advances in ticks, and stands still while a leader is elected.
const clockSlackMillis = 2_000

// PaidMillis returns the running time for which attempt a is paid, in a pool that pays by time. It does not check
// whether the attempt earns anything.
//
// The result is a median, taken over the times that the other workers reported and the time that the requester
// declared. For a cancelled build, it is the farm time from the attempt's start to the cancellation, up to the time
// limit.
func (b *Build) PaidMillis(p *Pool, a *Attempt) int64 {
	if b.Verdict == Cancelled {
		if a.StartedAt == 0 {
			return 0
		}
		return min(b.VerdictAt-a.StartedAt, p.LimitMillis(&b.Terms))
	}
	return median(append(b.timesOfOthers(p, a), b.Terms.Size.Millis))
}

// timesOfOthers returns the running times that workers other than a's have reported. Each is capped at the time that the farm
// observed, and at the time limit.
func (b *Build) timesOfOthers(p *Pool, a *Attempt) (times []int64) {
	limit := p.LimitMillis(&b.Terms)
	for i := range b.Attempts {
		if o := &b.Attempts[i]; o.Worker != a.Worker && o.State == AttemptOpened && o.Round != RoundRecheck && o.Opening.Work.Millis > 0 {
			seen := (o.CommittedAt - o.AssignedAt + clockSlackMillis) * int64(max(1, b.Terms.Size.Rows)) // rows may run side by side
			times = append(times, min(int64(o.Opening.Work.Millis), seen, limit))
		}
	}
	return times
}

// runCost returns the pay for an attempt's run at the given rate.
func (b *Build) runCost(p *Pool, rate escrow.Credits, a *Attempt) escrow.Credits {
	return p.Rate.Cost(rate, b.Terms.Size, b.PaidMillis(p, a))
}

// fee returns the pay for one run of a validator or panel member. That is the validator's fee, or in a pool that pays by
// time the validators' rate for the run's time.
func (b *Build) fee(e *Env, a *Attempt) escrow.Credits {
	if !e.Pool.PaysByTime() {
		return e.Params.ValidatorFee
	}
	return b.runCost(e.Pool, e.Pool.Rate.ValidatorRate, a)
}

// mostFee returns the highest possible pay for one run of a validator or panel member.
func (e *Env) mostFee(t *Terms) escrow.Credits {
	if !e.Pool.PaysByTime() {
		return e.Params.ValidatorFee
	}
	return e.Pool.highestRunPay(t)
}

// fineLimits fines workers that reported hitting a time or memory limit, although another run of the build finished. It
// applies in a pool that pays by time. The fine is a validator's pay for the time that the other runs took, so a false
// report saves nothing.
//
// If the other runs needed more than half of the time limit, the worker may just have a slower machine. It then loses
// only its pay. This exception does not cover the builder of a build that is validated only by random sample.
func (b *Build) fineLimits(e *Env, losses map[int]escrow.Credits) {
	if _, ends := b.judgedWithinLimits(); !e.Pool.PaysByTime() || !ends && (!b.Delivers || b.isLimitResult(b.Delivered)) {
		return
	}
	for i := range b.Attempts {
		a := &b.Attempts[i]
		if _, loses := losses[i]; loses || !a.limited() {
			continue
		}
		fine := escrow.Credits(0)
		if !b.timesVary() && (2*b.PaidMillis(e.Pool, a) <= e.Pool.LimitMillis(&b.Terms) || a == b.Builder() && b.Terms.SamplePPM < draw.PPM) {
			fine = min(b.Stake, b.fee(e, a))
		}
		if a.Round != RoundRecheck {
			losses[i] = fine
		} else if b.endedFirst(a.Worker) { // a recheck has no hold, and stands for up to three runs
			e.owe(a.Worker, (RecheckRuns-1)*fine)
		}
	}
}

// joinDebtToFine returns the builder's price after fineLimits. A builder that has offered to pay for the work still owes
// that price if it claims a limit. Its stake is held only once, so the debt then becomes a part of its fine.
func (b *Build) joinDebtToFine(e *Env, price escrow.Credits, losses map[int]escrow.Credits) escrow.Credits {
	if price >= 0 || !e.Pool.timedAuctions() {
		return price
	}
	for i := range b.Attempts {
		if fine, fined := losses[i]; fined && &b.Attempts[i] == b.Builder() {
			losses[i] = min(b.Stake, fine-price)
			return 0
		}
	}
	return price
}

// causedRecheck reports whether attempt a is a repeated run (a recheck) that goes unpaid, because its own worker made
// it necessary. That is so if the worker's first run claimed to finish, but the verdict is that the build hits a time
// or memory limit. It applies only in a pool that pays by time.
//
// The worker is not fined for that first result. If the recheck were paid, making up a result would earn the worker a
// paid run.
func (b *Build) causedRecheck(e *Env, a *Attempt) bool {
	if !e.Pool.PaysByTime() || a.Round != RoundRecheck || !b.endedFirst(a.Worker) {
		return false
	}
	judged, ok := b.judged()
	return ok && b.isLimitResult(judged)
}

// endedFirst reports whether a worker's first run of the build finished without hitting a limit.
func (b *Build) endedFirst(worker ID) bool {
	return slices.ContainsFunc(b.parties(), func(a *Attempt) bool { return a.Worker == worker && !a.limited() })
}
