package lab

import (
	"fmt"
	"math"
)

// Shares returns Tullock's shares x = b^α / Σ b^α, for non-negative bids that are not all 0 and α
// in [MinAlpha, MaxAlpha]. Errors wrap ErrInput.
func Shares(bids []float64, alpha float64) ([]float64, error) {
	if err := checkAlpha(alpha); err != nil {
		return nil, fmt.Errorf("sharing by bids: %w", err)
	}
	if len(bids) < 1 || len(bids) > MaxBidders {
		return nil, refuse("sharing by bids: %d bids, want 1 to %d", len(bids), MaxBidders)
	}
	maximum := 0.0
	for i, b := range bids {
		if !(b >= 0 && b <= MaxAmount) {
			return nil, refuse("sharing by bids: bid %d is %v, want 0 to %v", i, b, MaxAmount)
		}
		maximum = math.Max(maximum, b)
	}
	if maximum == 0 {
		return nil, refuse("sharing by bids: all bids are 0, so there are no shares")
	}
	shares, sum := make([]float64, len(bids)), 0.0
	for i, b := range bids {
		shares[i] = math.Pow(b/maximum, alpha) // at most 1 each; powers of the bids themselves might overflow
		sum += shares[i]
	}
	for i := range shares {
		shares[i] /= sum
	}
	return shares, nil
}

func checkAlpha(alpha float64) error {
	if !(alpha >= MinAlpha && alpha <= MaxAlpha) {
		return refuse("alpha is %v, want %v to %v", alpha, MinAlpha, MaxAlpha)
	}
	return nil
}

// Collude returns the utilities of n bidders who all bid eps in a proportional all-pay contest and
// so get equal shares: v/n − eps. Errors wrap ErrInput.
func Collude(values []float64, eps float64) ([]float64, error) {
	if err := checkValues(values); err != nil {
		return nil, fmt.Errorf("colluding: %w", err)
	}
	if !(eps >= 0 && eps <= MaxAmount) {
		return nil, refuse("colluding: the common bid is %v, want 0 to %v", eps, MaxAmount)
	}
	utilities := make([]float64, len(values))
	for i, v := range values {
		utilities[i] = v/float64(len(values)) - eps
	}
	return utilities, nil
}

// PoolShare returns a share of a pool that is paid in proportion to improvements:
// pool·own/improvements. improvements is the sum of all, with own. Errors wrap ErrInput.
func PoolShare(pool, improvements, own float64) (float64, error) {
	switch {
	case !(pool >= 0 && pool <= MaxAmount):
		return 0, refuse("sharing a pool: the pool's amount is %v, want 0 to %v", pool, MaxAmount)
	case !(improvements > 0 && improvements <= MaxAmount):
		return 0, refuse("sharing a pool: the improvements sum to %v, want more than 0 and at most %v", improvements, MaxAmount)
	case !(own >= 0 && own <= improvements):
		return 0, refuse("sharing a pool: the improvement is %v, want 0 to %v (the sum of all improvements)", own, improvements)
	}
	return pool * (own / improvements), nil
}
