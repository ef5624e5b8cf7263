package lab

import "math"

// roundResult contains the metrics of one simulated round.
type roundResult struct {
	revenue, efficiency, fairness, gini float64
	utility                             float64 // the deviator's
}

// trade clears the offers and sums the trades by bidder. A unit that a shill gets is worth nothing
// and is not paid.
func (s *session) trade(r *round, offers []offer, t *trades) error {
	t.reset(len(offers))
	if err := s.market.clear(s, offers, r.seed, t); err != nil {
		return err
	}
	t.bidders.reset(s.Bidders)
	for i := range offers {
		if owner := offers[i].owner; owner != shill {
			t.bidders.got[owner] += t.got[i]
			t.bidders.chance[owner] += t.chance[i]
			t.bidders.paid[owner] += t.paid[i]
		}
	}
	return nil
}

// utility returns bidder i's gain from the trades.
func (s *session) utility(r *round, t *trades, i int) float64 {
	got, paid := t.bidders.got[i], t.bidders.paid[i]
	if s.market.reverse {
		return paid - r.values[i]*got
	}
	return r.values[i]*math.Min(got, 1) - paid // a second slot is worth nothing to a buyer
}

// play clears the offers and computes the round's results.
func (s *session) play(r *round, offers []offer, t *trades) (roundResult, error) {
	if err := s.trade(r, offers, t); err != nil {
		return roundResult{}, err
	}
	got, chances := t.bidders.got, t.bidders.chance
	a := roundResult{efficiency: 1, fairness: GeometricMean(chances), gini: Gini(chances)}
	surplus := 0.0
	for i, v := range r.values {
		if s.market.reverse {
			surplus += (s.Reserve - v) * got[i]
		} else {
			surplus += v * math.Min(got[i], 1)
		}
		a.revenue += t.bidders.paid[i]
		if i < max(1, s.Ring) {
			a.utility += s.utility(r, t, i)
		}
	}
	if best := s.bestSurplus(r); best > 0 {
		a.efficiency = math.Min(1, surplus/best)
	}
	if s.Shills > 0 && s.Ring == 0 && s.Sybils == 0 && s.Shade == 0 {
		a.utility = s.auctioneerGain(got, a.revenue)
	}
	a.utility = roundToNano(a.utility)
	return a, nil
}

// roundToNano rounds an amount to a thousandth of a micro-credit. Without rounding, floating-point noise could give a gain of
// 0 a confidence interval that excludes 0.
func roundToNano(x float64) float64 { return math.Round(x*nanoCredits) / nanoCredits }

const nanoCredits = 1e9

// auctioneerGain returns the gain of the party that runs the auction. A seller gains its revenue. A buyer gains its reserve
// price for each unit, minus what it pays.
func (s *session) auctioneerGain(got []float64, paid float64) float64 {
	if !s.market.reverse {
		return paid
	}
	worth := 0.0
	for _, n := range got {
		worth += s.Reserve * n
	}
	return worth - paid
}

// bestSurplus returns the largest possible surplus of the round.
func (s *session) bestSurplus(r *round) float64 {
	best, left := 0.0, s.Units
	for _, i := range ranked(r.values, s.market.reverse) {
		n := min(left, s.Capacity)
		left -= n
		worth := r.values[i]
		if s.market.reverse {
			worth = math.Max(0, s.Reserve-worth)
		}
		best += worth * float64(n)
	}
	return best
}
