package auction

import (
	"fmt"

	"gavel/raftfsm/escrow"
)

// PaymentWithin implements the payment rule of score auctions. value is what the build is worth to the
// requester at the time when it actually finished, and reference is Outcome.Reference. The result is value
// minus reference, clamped to [least, most]. If the result is negative, the winner pays the requester.
func PaymentWithin(value, reference, least, most escrow.Credits) (escrow.Credits, error) {
	payment, err := value.Sub(reference)
	if err != nil {
		return 0, fmt.Errorf("computing payment: %w", err)
	}
	if !least.Valid() || !most.Valid() || least > most {
		return 0, fmt.Errorf("computing payment: %w: the minimum is %v and the maximum is %v, want minimum <= maximum and both within ±%v", ErrRefused, least, most, escrow.MaxCredits)
	}
	return max(least, min(payment, most)), nil
}

// Payment returns the payment to the winner of a finished build. It is PaymentWithin with the range
// [−reserve, reserve]. With a constant value function the payment is the second price, or the reserve if
// nobody else bid below the reserve.
func Payment(value, reference, reserve escrow.Credits) (escrow.Credits, error) {
	if reserve < 0 || !reserve.Valid() {
		return 0, fmt.Errorf("computing payment: %w: a reserve price of %v, want 0 to %v", ErrRefused, reserve, escrow.MaxCredits)
	}
	return PaymentWithin(value, reference, -reserve, reserve)
}

// FailurePayment returns the payment to the winner of a failed build: −min(reserve, reference). The amount
// is never positive. The winner pays for the score that the best competing bid would have achieved, but
// never more than the reserve.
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
