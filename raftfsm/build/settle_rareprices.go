package build

import (
	"slices"

	"gavel/raftfsm/auction"
	"gavel/raftfsm/escrow"
)

// settle.go pays the builder's price. The functions here compute it in the less usual cases: a drawn builder, a metered pool,
// a flaky build, a run that hit a limit, and the first version of the rules.

// drawnPrice returns the builder's pay in a lottery pool, where the builder is drawn and makes no bid. It is 0 in other
// pools, and before RuleLotteryPaysBuilder.
//
// An unpaid builder would lose nothing by claiming a timeout, and would save the work. So it gets a validator's fee,
// but at most the amount of the upload fee. Every budget includes the upload fee, and the build spends it on nothing
// else.
func (e *Env) drawnPrice(rules Rules) escrow.Credits {
	if !rules.Has(RuleLotteryPaysBuilder) || e.Pool.Lane != LaneLottery {
		return 0
	}
	return min(e.Params.ValidatorFee, e.Params.UploadFee)
}

// bidPrice returns the builder's own bid, which is its pay for a result that nobody could confirm.
func (b *Build) bidPrice(e *Env) escrow.Credits {
	if e.Pool.PaysByTime() {
		return b.timedPrice(e.Pool, b.OwnBid(e.Pool))
	}
	return b.metered(e, b.Price) + e.drawnPrice(b.Rules)
}

// awaitsPrice reports whether the build's payment must wait until its batch pool has fixed the prices of the epoch.
func (b *Build) awaitsPrice() bool {
	return b.Allotted != (ID{}) && b.Posted && !b.Priced && b.Builder() != nil
}

// metered returns the builder's pay at the given rate. In a metered batch pool, that is the rate
// times the core-seconds used, rounded down, and never more than the build's maximum price. In all other pools it is
// the rate itself.
func (b *Build) metered(e *Env, rate escrow.Credits) escrow.Credits {
	if !b.Posted || e.Pool.Lane != LaneBatch || !e.Pool.Batch.Metered {
		return rate
	}
	cost, err := rate.MulDivFloor(b.medianMillis(), 1000)
	if err != nil {
		return b.Terms.Reserve
	}
	return min(cost, b.Terms.Reserve)
}

// medianMillis returns the median of the times that the builder and the validators measured for their first runs. For
// an even count it takes the lower of the two middle values. Each time is capped at the timeout, and under
// RuleMeteredByFarmTime at the farm time from the run's start to its commitment. For a cancelled build it returns the
// farm time for which the builder ran.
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

// median returns the median of times, or 0 if there are none. For an even count it returns the lower of the two middle
// values. It sorts times.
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

// unearnedPrice returns the price that the requester owes for a delivered result although the builder has not earned
// it. This amount pays for the dispute, and the rest goes to the treasury. It is 0 before RuleRequesterAlwaysPays.
func (b *Build) unearnedPrice(e *Env) escrow.Credits {
	a := b.Builder()
	if !b.Rules.Has(RuleRequesterAlwaysPays) || e.house() || !b.Delivers || a == nil {
		return 0
	}
	if b.Verdict == NonDeterministic || b.Verdict == EnvironmentDependent {
		return b.bidPrice(e)
	}
	return max(0, b.earned(e, a))
}

// owedAtLimit returns the payment, 0 or negative, of a builder whose run hit a limit while other workers confirmed a
// result. Under RuleNegativePrices, a builder that had offered to pay for the work still pays. Otherwise it could avoid
// paying by claiming a timeout.
func (b *Build) owedAtLimit(e *Env, a *Attempt) escrow.Credits {
	if !b.Rules.Has(RuleNegativePrices) || b.Posted || !a.limited() || !b.confirmed() {
		return 0
	}
	return min(0, b.lanePrice(e, a))
}

// wagesOfRules1 returns the builder's pay under version 1 of the rules. For later versions, the method Build.wages
// computes it.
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
