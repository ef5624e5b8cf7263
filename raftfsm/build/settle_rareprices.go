package build

import (
	"slices"

	"gavel/raftfsm/auction"
	"gavel/raftfsm/escrow"
)

// settle.go pays the builder's price. The functions here compute it in the less usual cases: a drawn builder, a metered pool,
// a flaky build, a run that hit a limit, and the first version of the rules.

// drawnPrice is what a lottery's builder earns, and 0 in other lanes. An unpaid builder would gain by
// claiming a timeout. The price is at most the upload fee, which every budget has and escrow no longer pays.
func (e *Env) drawnPrice(rules Rules) escrow.Credits {
	if !rules.Has(RuleLotteryPaysBuilder) || e.Pool.Lane != LaneLottery {
		return 0
	}
	return min(e.Params.ValidatorFee, e.Params.UploadFee)
}

// bidPrice is what the builder earns for a result that nobody could confirm.
func (b *Build) bidPrice(e *Env) escrow.Credits {
	return b.metered(e, b.Price) + e.drawnPrice(b.Rules)
}

// awaitsPrice says that the build's payment depends on an epoch that is not cleared
// yet.
func (b *Build) awaitsPrice() bool {
	return b.Allotted != (ID{}) && b.Posted && !b.Priced && b.Builder() != nil
}

// metered is what a build earns at a rate. In a rate pool and a metered pool it is the rate times the
// core-seconds used, rounded down, and never more than R. In all others it is the rate
// itself.
func (b *Build) metered(e *Env, rate escrow.Credits) escrow.Credits {
	if e.Pool.Lane == LaneRate {
		return b.runCost(e.Pool, rate, b.Builder())
	}
	if !b.Posted || e.Pool.Lane != LaneBatch || !e.Pool.Batch.Metered {
		return rate
	}
	cost, err := rate.MulDivFloor(b.medianMillis(), 1000)
	if err != nil {
		return b.Terms.Reserve
	}
	return min(cost, b.Terms.Reserve)
}

// medianMillis is the median of the times that builder and validators measured for
// their first builds. Of an even number it takes the lower one in the middle. Each time
// counts up to the timeout, and under RuleMeteredByFarmTime up to the farm time from the
// run's start to its commitment. Of a cancelled build the farm time since its start counts.
func (b *Build) medianMillis() int64 {
	if a := b.Builder(); a != nil && b.Verdict == Cancelled && a.StartedAt > 0 {
		return min(b.VerdictAt-a.StartedAt, b.Terms.TimeoutMillis)
	}
	if b.Rules.Has(RuleMeteredByFarmTime) {
		return min(b.workedMillis(), b.Terms.TimeoutMillis)
	}
	var times []int64
	for _, a := range b.parties() {
		if a.State == AttemptOpened {
			times = append(times, min(max(0, a.Opening.FinishedWallMillis-a.Opening.StartedWallMillis), b.Terms.TimeoutMillis))
		}
	}
	return median(times)
}

// median is the middle one of some times, of an even number the lower one in the middle, and 0 if there
// are none.
func median(times []int64) int64 {
	if len(times) == 0 {
		return 0
	}
	slices.Sort(times)
	return times[(len(times)-1)/2]
}

// sameShape reports whether the first round's results are equal apart from the contents of files.
func (b *Build) sameShape() bool {
	var shapes []ID
	for _, a := range b.parties() {
		if a.State == AttemptOpened {
			shapes = append(shapes, a.Opening.Summary.Shape)
		}
	}
	for _, s := range shapes {
		if s != shapes[0] {
			return false
		}
	}
	return true
}

// seenElsewhere reports whether another worker, in any round, got a result of the same shape as a's: only file contents may differ.
// One match is enough. A flaky test can change the shape on any machine, so an honest builder may not match every worker.
func (b *Build) seenElsewhere(a *Attempt) bool {
	for i := range b.Attempts {
		o := &b.Attempts[i]
		if o.Worker != a.Worker && o.State == AttemptOpened && o.Opening.Summary.Shape == a.Opening.Summary.Shape {
			return true
		}
	}
	return false
}

// unearned is the price that the requester owes although the builder has not earned it. It pays
// what the dispute costs, and the rest goes to the treasury.
func (b *Build) unearned(e *Env) escrow.Credits {
	a := b.Builder()
	if !b.Rules.Has(RuleRequesterAlwaysPays) || e.house() || !b.Delivers || a == nil {
		return 0
	}
	if b.Verdict == NonDeterministic || b.Verdict == EnvironmentDependent {
		return b.bidPrice(e)
	}
	return max(0, b.earned(e, a))
}

// owedAtLimit is the payment of a builder whose run hit a limit while others confirmed a result. Under
// RuleNegativePrices it owes a price below 0 all the same, or it would claim a timeout to be rid of it.
func (b *Build) owedAtLimit(e *Env, a *Attempt) escrow.Credits {
	if !b.Rules.Has(RuleNegativePrices) || b.Posted || !a.limited() || !b.confirmed() {
		return 0
	}
	return min(0, b.lanePrice(e, a))
}

// wagesOfRules1 is wages under rules 1.
func (b *Build) wagesOfRules1(e *Env, a *Attempt) escrow.Credits {
	switch b.Verdict {
	case Agreed, Unsampled:
		return b.earned(e, a)
	case Judged:
		if a.Result() == b.Delivered {
			return b.earned(e, a)
		}
		// The builder's result differs, but its run hit a limit. So the run counts as failed, and the builder is not slashed.
		owed, err := auction.FailurePayment(b.Reference, b.Terms.Reserve)
		must(err)
		return owed
	case NonDeterministic, EnvironmentDependent:
		if b.Delivers && b.sameShape() {
			return b.bidPrice(e)
		}
	}
	return 0
}
