// Package auction holds the pricing rules: the value of a finish time to a requester, the winner of an
// auction and its payment, and the stake that makes forgery unprofitable. It never moves money, reads no
// clock and does not depend on builds. The result of a sealed auction does not depend on the order in
// which bids arrive. Scores, payments and stakes are exact. With a constant value function the score
// auction is Vickrey's second-price auction.
package auction

import (
	"errors"
	"fmt"
	"sort"

	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// ErrRefused is wrapped by errors about an invalid bid, value function or number. The caller's input is at fault.
var ErrRefused = errors.New("not acceptable")

// Step gives the value of a build that finishes at or after StartMillis.
type Step struct {
	StartMillis uint64 // farm time since bidding opened
	Value       escrow.Credits
}

// ValueFunction maps a build's finish time to its value for the requester. The
// value is that of the last step that starts at or before the finish.
type ValueFunction struct {
	Steps []Step
}

// Constant returns the value function of a requester who does not care about time.
// It has one step, at 0, and turns the auction into a Vickrey auction.
func Constant(value escrow.Credits) ValueFunction {
	return ValueFunction{Steps: []Step{{Value: value}}}
}

// Validate checks the function's shape. The function needs 1 to MaxSteps steps in ascending order of start
// time, and the first step must start at 0. Values must be between 0 and the reserve price, and must never
// rise.
func (v ValueFunction) Validate(reserve escrow.Credits) error {
	if len(v.Steps) == 0 || len(v.Steps) > MaxSteps || v.Steps[0].StartMillis != 0 {
		return fmt.Errorf("checking value function: %w: it needs 1 to %d steps, the first at 0 ms", ErrRefused, MaxSteps)
	}
	bound := reserve
	for i, step := range v.Steps {
		if i > 0 && step.StartMillis <= v.Steps[i-1].StartMillis {
			return fmt.Errorf("checking value function: %w: step %d does not start after step %d", ErrRefused, i+1, i)
		}
		if step.Value < 0 || step.Value > bound || !step.Value.Valid() {
			return fmt.Errorf("checking value function: %w: step %d is worth %v; values must be between 0 and the reserve price %v, and must never rise", ErrRefused, i+1, step.Value, reserve)
		}
		bound = step.Value
	}
	return nil
}

// At returns the value of a finish at finishMillis after bidding opened. The value
// before the first step is 0, but a valid function's first step starts at 0.
func (v ValueFunction) At(finishMillis uint64) escrow.Credits {
	later := sort.Search(len(v.Steps), func(i int) bool { return v.Steps[i].StartMillis > finishMillis })
	if later == 0 {
		return 0
	}
	return v.Steps[later-1].Value
}

// Score returns the score by which a bid is ranked: the value of its finish time, less its price. It returns
// escrow.ErrOverflow if the value, the price or the score is out of range.
func (v ValueFunction) Score(finishMillis uint64, price escrow.Credits) (escrow.Credits, error) {
	return v.At(finishMillis).Sub(price)
}

// Code encodes or decodes the steps. It refuses a function that is invalid for every reserve price.
func (v *ValueFunction) Code(c *wire.Coder) {
	wire.List(c, &v.Steps, MaxSteps, func(c *wire.Coder, s *Step) {
		c.U64(&s.StartMillis)
		s.Value.Code(c)
	})
	if c.Err() != nil {
		return
	}
	if err := v.Validate(escrow.MaxCredits); err != nil {
		c.Refuse("%v", err)
	}
}

// A failed build has no value. A winner has failed if its run hit a time or memory limit, and a panel found that the build
// can finish. Only builds of the first version of the rules are paid in this way.

// FailurePayment returns the payment to the winner of a failed build: −min(reserve, reference). The amount is never
// positive, because the winner pays. It pays the score of the best competing bid (reference), but never more than the
// reserve.
func FailurePayment(reference, reserve escrow.Credits) (escrow.Credits, error) {
	return Payment(0, max(0, reference), reserve)
}

// CostCoveredFailurePayment implements an alternative rule for failed builds, which still pays the
// winner's price. It returns price minus reference, clamped to [−reserve, reserve]. This rule is not the
// default, because it ranks unreliable bidders too high. If a bidder succeeds with probability p, its best
// strategy is to bid a score of p·(value − price), but its work is worth only p·value − price.
func CostCoveredFailurePayment(price, reference, reserve escrow.Credits) (escrow.Credits, error) {
	return Payment(price, reference, reserve)
}
