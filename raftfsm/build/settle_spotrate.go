package build

import (
	"cmp"

	"gavel/raftfsm/escrow"
)

// A spot pool has a validators' rate, and leaves out the workers that ask more (RuleSpotRate). Before RuleSpotPaysByTime it
// pays that rate only to validators, as a supplement to their flat fee.

const (
	// DefaultSpotRate is what a spot pool pays a validator for a core-second, unless the admin has set another rate.
	DefaultSpotRate escrow.Credits = 20_000
	// PaidMultiple limits the paid time to this multiple of the declared time. If all parties of a build collude, they
	// could otherwise sleep until the timeout.
	PaidMultiple = 4
	// undeclaredMillis counts as the declared time of a build that declares none.
	undeclaredMillis = 60_000
)

// SpotRateIn returns what a pool with the prices x pays a validator for a core-second. It is 0
// unless the pool is a spot pool and the rules have RuleSpotRate.
func (x Prices) SpotRateIn(pool *Pool, rules Rules) escrow.Credits {
	if pool.Lane != LaneSpot || !rules.Has(RuleSpotRate) {
		return 0
	}
	return cmp.Or(x.SpotRate, DefaultSpotRate)
}

// MaxPaidMillis returns the longest time for which a spot pool pays its rate for one run.
func (t *Terms) MaxPaidMillis() int64 {
	return min(t.TimeoutMillis, PaidMultiple*cmp.Or(t.Size.Millis, undeclaredMillis))
}

// spotMillis returns the time for which a spot pool pays a worker: the median of the other parties' times and the declared
// one. So a worker's own time never raises its pay, and neither does that of one accomplice.
func (b *Build) spotMillis(worker ID) int64 {
	return median(append(b.partyTimes(worker), cmp.Or(b.Terms.Size.Millis, undeclaredMillis)))
}

// TimePay returns the pay for one run of the given length at a spot pool's rate: ⌈rate · cores · time⌉. A run counts
// as at least one core, because it occupies a slot.
func (t *Terms) TimePay(rate escrow.Credits, millis int64) escrow.Credits {
	pay, err := rate.MulDivCeil(int64(max(slotCPUMillis, t.Size.CPUMillis))*min(millis, t.MaxPaidMillis()), 1_000_000)
	if err != nil {
		return maxSupplement
	}
	return min(pay, maxSupplement)
}

// DefaultBudget returns the budget of a requester who names none. It is LeastBudget, except in a spot pool with flat
// fees. There it also pays the builder's maximum price together with the validators' longest paid time. spotRate is the
// result of SpotRateIn.
func (p *Pool) DefaultBudget(farm *Params, t *Terms, spotRate escrow.Credits) escrow.Credits {
	least := p.LeastBudget(farm, t)
	if spotRate == 0 || p.PaysByTime() {
		return least
	}
	validators := escrow.Credits(min(t.ValidatorRuns(), 2*MaxSeats)) * t.TimePay(spotRate, t.TimeoutMillis)
	return max(least, min(t.Reserve+farm.In(p).AuctioneerFee+validators, maxAmount))
}

// declinesSpotRate reports whether a worker has stated a rate above the one that its spot pool pays validators.
func (e *Env) declinesSpotRate(w *Worker) bool {
	rate := e.Prices.SpotRateIn(e.Pool, e.Rules)
	return rate > 0 && e.StatedRate != nil && e.StatedRate(w.ID) > rate
}
