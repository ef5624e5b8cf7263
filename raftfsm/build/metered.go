package build

import (
	"slices"

	"gavel/raftfsm/escrow"
)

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
