package build

import (
	"fmt"
	"slices"

	"gavel/internal/assurance"
	"gavel/raftfsm/escrow"
)

// A pool that pays by time pays every run for its measured time, and stops a run at a limit that follows from the terms.
// Rate pools do so, and spot pools under RuleSpotPaysByTime. docs/spec/PROTOCOL.md, 9.1, has the reasons.

// flagTimed is a bit in the encoded lane of a spot pool. If it is set, the pool's RateRules follow.
const flagTimed = 0x20

// PaysByTime reports whether the pool pays every run for its measured time, by the settings in p.Rate.
func (p *Pool) PaysByTime() bool { return p.Lane == LaneRate || p.timedAuctions() }

// timedAuctions reports whether the pool pays by time, and has an auction for each build.
func (p *Pool) timedAuctions() bool { return p.Lane == LaneSpot && p.Rate.ValidatorRate > 0 }

// Under returns a pool as it works under the given rules, without the admin's prices. It does not modify p.
func (p *Pool) Under(rules Rules) *Pool {
	if p.Lane != LaneSpot || !rules.Has(RuleSpotPaysByTime) {
		return p
	}
	timed := *p
	timed.Rate = DefaultRateRules()
	return &timed
}

// PoolFrom returns the build's pool, with the rules and prices under which the build was submitted. `made` is the pool
// as it was created.
func (b *Build) PoolFrom(made *Pool) *Pool {
	if !b.Terms.Size.Declared() { // the challenge of an older build has no size, so its panel gets flat fees
		return b.Prices.In(made)
	}
	return b.Prices.In(made.Under(b.Rules))
}

// LimitMillis returns the time limit of a run with terms t in this pool. If the pool pays by time, the limit may be
// shorter than the action's timeout. A spot pool also stops a run that has used up the maximum price, so that no run
// goes on unpaid.
func (p *Pool) LimitMillis(t *Terms) int64 {
	switch {
	case !p.PaysByTime():
		return t.TimeoutMillis
	case p.Lane == LaneSpot && t.Reserve > 0: // a challenge has no maximum price
		return min(p.Rate.LimitMillis(t), p.Rate.BoughtMillis(t.Reserve, t.Size))
	}
	return p.Rate.LimitMillis(t)
}

// highestRunPay returns the pay for a run that lasts until its limit, in a pool that pays by time.
func (p *Pool) highestRunPay(t *Terms) escrow.Credits {
	return p.Rate.Cost(p.Rate.ValidatorRate, t.Size, p.LimitMillis(t))
}

// LeastBudget returns the smallest budget that the terms may state. If the pool pays by time, it assumes that every run
// lasts until its limit. The budget of a spot pool covers the first round, and every other budget also covers a dispute.
func (p *Pool) LeastBudget(farm *Params, t *Terms) escrow.Credits {
	if !p.PaysByTime() {
		return t.MinBudget(farm.In(p))
	}
	runs, fee := t.maxValidatorFees()+1, escrow.Credits(0)
	if p.Lane == LaneSpot {
		runs, fee = t.ValidatorRuns(), farm.In(p).AuctioneerFee
	}
	pay, err := p.highestRunPay(t).MulDivFloor(runs, 1)
	if err != nil {
		return maxAmount + 1
	}
	return min(pay, maxAmount) + t.Reserve + fee
}

// checkTimedTerms checks the size and the maximum price of terms for a pool that pays by time.
func (p *Pool) checkTimedTerms(t *Terms) error {
	if !t.Size.Declared() {
		return fmt.Errorf("pool %q pays by time: the build terms must declare the build's size", p.Name)
	}
	if p.Lane == LaneSpot {
		if declared := max(1, p.Rate.Cost(p.Rate.ValidatorRate, t.Size, t.Size.Millis)); t.Reserve < declared {
			return fmt.Errorf("the maximum price of %s credits is below %s, the pay for a run of the declared size in pool %q", t.Reserve, declared, p.Name)
		}
		return nil
	}
	switch {
	case len(t.Value.Steps) != 1:
		return fmt.Errorf("pool %q pays by time: the value function must have one step", p.Name)
	case t.Reserve < p.Rate.Most(t):
		return fmt.Errorf("the maximum price of %s credits is below %s, the most that a build of this size may cost in pool %q", t.Reserve, p.Rate.Most(t), p.Name)
	}
	return nil
}

// Stopped reports whether a pool that pays by time ended the build at the pool's own time limit, before the action's
// timeout. Such a result tells nothing about the action, so it is not reused for later submissions. Stopped is also true
// if only some runs hit the limit and no result was verified.
func (b *Build) Stopped(pool *Pool) bool {
	if b.Verdict == 0 || b.Verdict == Cancelled || b.Contest != nil || pool.LimitMillis(&b.Terms) == b.Terms.TimeoutMillis {
		return false
	}
	late := func(a Attempt) bool { return a.State == AttemptOpened && a.Opening.Summary.Status == StatusTimeout }
	if agreeing := b.Agreeing(); len(agreeing) > 0 && b.Verdict.Assured() == assurance.Reproduced {
		return late(b.Attempts[agreeing[0]])
	}
	return slices.ContainsFunc(b.Attempts, late)
}
