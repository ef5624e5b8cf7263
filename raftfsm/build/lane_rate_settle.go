package build

import (
	"cmp"
	"slices"

	"gavel/raftfsm/draw"
	"gavel/raftfsm/escrow"
)

// This file says what runs earn and owe in a rate pool, under RuleRates.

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

// fee returns the pay for one run of a validator or panel member. That is the validator's fee, or in a rate pool the
// validators' rate for the run's time.
func (b *Build) fee(e *Env, a *Attempt) escrow.Credits {
	if e.Pool.Lane != LaneRate {
		return e.Params.ValidatorFee
	}
	return b.runCost(e.Pool, e.Pool.Rate.ValidatorRate, a)
}

// maxFee returns the highest possible pay for one run of a validator or panel member.
func (e *Env) mostFee(t *Terms) escrow.Credits {
	if e.Pool.Lane != LaneRate {
		return e.Params.ValidatorFee
	}
	return e.Pool.Rate.Most(t)
}

// fineLimits fines workers that reported hitting a time or memory limit, although another run of the build finished. It
// applies in a pool that pays by time. The fine is a validator's pay for the time that the other runs took, so a false
// report saves nothing.
//
// If the other runs needed more than half of the time limit, the worker may just have a slower machine. It then loses
// only its pay. This exception does not cover the builder of a build that is validated only by random sample.
func (b *Build) fineLimits(e *Env, losses map[int]escrow.Credits) {
	if _, ends := b.judgedWithinLimits(); e.Pool.Lane != LaneRate || !ends && (!b.Delivers || b.isLimitResult(b.Delivered)) {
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

// causedRecheck reports whether attempt a is a repeated run (a recheck) that goes unpaid, because its own worker made
// it necessary. That is so if the worker's first run claimed to finish, but the verdict is that the build hits a time
// or memory limit. It applies only in a pool that pays by time.
//
// The worker is not fined for that first result. If the recheck were paid, making up a result would earn the worker a
// paid run.
func (b *Build) causedRecheck(e *Env, a *Attempt) bool {
	if e.Pool.Lane != LaneRate || a.Round != RoundRecheck || !b.endedFirst(a.Worker) {
		return false
	}
	judged, ok := b.judged()
	return ok && b.isLimitResult(judged)
}

// endedFirst reports whether a worker's first run of the build finished without hitting a limit.
func (b *Build) endedFirst(worker ID) bool {
	return slices.ContainsFunc(b.parties(), func(a *Attempt) bool { return a.Worker == worker && !a.limited() })
}

// Estimate is the expected cost of a build in a rate pool at the current rates.
type Estimate struct {
	Rate       escrow.Credits // that the builder would be paid if all workers were free
	Builder    escrow.Credits // for the declared time
	Validators escrow.Credits // all together, for the declared time; of a sampled build the mean
	Most       escrow.Credits // the least budget: every run lasts until it is stopped, and results are disputed
}

// Estimate returns the expected cost of a build with terms t in a rate pool, if the build takes its declared time.
// present reports whether a worker takes work; nil means that all workers do.
func (m *Market) Estimate(p *Pool, t *Terms, present func(worker ID) bool) Estimate {
	r := &p.Rate
	asks := slices.DeleteFunc(slices.Clone(m.Rates()), func(a Ask) bool { return a.Price > r.ValidatorRate || present != nil && !present(a.Worker) })
	slices.SortStableFunc(asks, func(a, b Ask) int { return cmp.Compare(a.Price, b.Price) })
	x := Estimate{Rate: r.ValidatorRate}
	var operators []ID
	for _, a := range asks {
		if len(operators) <= int(max(1, p.Settings.Chance)) && !slices.Contains(operators, a.Operator) {
			if operators = append(operators, a.Operator); len(operators) > 1 {
				x.Rate = a.Price
			}
		}
	}
	x.Builder = r.Cost(x.Rate, t.Size, t.Size.Millis)
	seats := int64(t.Validators) * int64((&Build{Terms: *t}).seatRuns(RoundFirst, 1))
	var err error
	if x.Validators, err = r.Cost(r.ValidatorRate, t.Size, t.Size.Millis).MulDivFloor(seats*int64(t.SamplePPM), draw.PPM); err != nil {
		x.Validators = maxAmount + 1
	}
	least := *t
	least.Reserve = r.Most(t)
	x.Most = p.LeastBudget(nil, &least)
	return x
}
