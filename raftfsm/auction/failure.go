package auction

import "gavel/raftfsm/escrow"

// A winner has failed if its run hit a time or memory limit, and a panel found that the build can finish. Only builds of
// the first version of the rules are paid in this way.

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
