package client

import (
	"sort"

	"gavel/internal/protocol/buildsize"
	"gavel/internal/protocol/buildterms"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

const validatorsGetLess = "the validators may not be paid for all of their time"

// fitToBalance changes a draft (a build about to be submitted) so that the given balance covers it, and tells the user.
// It is called after the farm has refused the build for lack of credits. It returns false if the draft cannot be made
// cheap enough.
func (f *Farm) fitToBalance(d *draft, balance escrow.Credits) bool {
	budget := d.terms.Budget
	if d.order.Budget != nil || budget+d.terms.Priority <= balance {
		return false
	}
	change := d.lowerEscrow(balance)
	if change != "" && !d.toldLess {
		f.Tell("a balance of %s credits does not cover the %s credits that pool %s would hold in escrow for this build, so %s", balance, budget, d.pool.Name, change)
		d.toldLess = true
	}
	return change != ""
}

// lowerEscrow changes the draft's terms so that a balance covers them, and says what has changed. It returns "" if
// the balance is too small.
func (d *draft) lowerEscrow(balance escrow.Credits) string {
	if buildsize.LimitFollowsPrice(d.rules) {
		if !d.fitter.toCredits(d.terms, balance) {
			return ""
		}
		return d.fitter.limitText(d.terms)
	}
	if budget := balance - d.terms.Priority; budget >= d.leastBudget() {
		d.terms.Budget = budget
		return validatorsGetLess
	}
	t := d.termsWithin(balance)
	if d.order.MaxPrice != nil || t == nil {
		return ""
	}
	t.LogKey, t.ActionDigest, t.ActionBytes, t.InputBytes = d.terms.LogKey, d.terms.ActionDigest, d.terms.ActionBytes, d.terms.InputBytes
	t.Replaces = d.terms.Replaces
	d.terms = t
	if d.rules.PaysByTime() {
		return d.fitter.limitText(t)
	}
	change := "the maximum price is lowered to " + t.Reserve.String()
	if d.rules.DefaultBudget(buildsize.Params(d.info), t, escrow.Credits(d.pool.SpotRate)) > t.Budget {
		change += ", and " + validatorsGetLess
	}
	return change
}

// termsWithin returns terms for the draft build that cost at most the given balance, or nil if there are none. It
// lowers only values that the user has not set. In a rate pool, it lowers the time that was guessed
// for a command's first build, but not below shortGuess. In a pool with flat prices it lowers the maximum price, but not
// below a validator's fee.
func (d *draft) termsWithin(balance escrow.Credits) *build.Terms {
	o, e := *d.order, d.estimate
	fits := func() *build.Terms {
		if t, err := o.request().InPool(d.info, d.pool, e); err == nil && t.Budget+t.Priority <= balance {
			return t
		}
		return nil
	}
	switch {
	case d.rules.Lane == build.LaneRate && e == buildsize.Estimate{Millis: firstGuess.Milliseconds(), Guess: true}:
		step := buildterms.ShortGuess.Milliseconds()
		steps := sort.Search(int(firstGuess/buildterms.ShortGuess), func(i int) bool { e.Millis = int64(i+1) * step; return fits() == nil })
		e.Millis = int64(max(1, steps)) * step
	case d.rules.Lane.Auctions():
		price := balance - d.terms.Priority - (d.leastBudget() - d.terms.Reserve)
		o.MaxPrice = new(min(d.terms.Reserve, max(1, price, buildsize.Params(d.info).In(d.rules).ValidatorFee)))
		o.Budget = new(max(d.leastBudget()-d.terms.Reserve+*o.MaxPrice, d.terms.RiskBudget()))
	}
	return fits()
}

// leastBudget returns the lowest budget that pays the draft's maximum price and all flat fees, and covers its value at
// risk. The default budget of a spot pool with flat fees may be higher, because it also pays the validators' time.
func (d *draft) leastBudget() escrow.Credits {
	return max(d.rules.LeastBudget(buildsize.Params(d.info), d.terms), d.terms.RiskBudget())
}
