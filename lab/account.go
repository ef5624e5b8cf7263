package lab

import "math"

// accounts are the results of one round.
type accounts struct {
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
func (s *session) play(r *round, offers []offer, t *trades) (accounts, error) {
	if err := s.trade(r, offers, t); err != nil {
		return accounts{}, err
	}
	got, chances := t.bidders.got, t.bidders.chance
	a := accounts{efficiency: 1, fairness: GeometricMean(chances), gini: Gini(chances)}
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
		a.utility = s.otherSide(got, a.revenue)
	}
	a.utility = exact(a.utility)
	return a, nil
}

// exact rounds an amount to a thousandth of the farm's unit. Otherwise a gain of 0 could have an
// interval that does not contain 0.
func exact(x float64) float64 { return math.Round(x*nanoCredits) / nanoCredits }

const nanoCredits = 1e9

// otherSide returns the gain of whoever runs the auction: a seller's revenue, or a buyer's reserve
// for each unit minus what it pays.
func (s *session) otherSide(got []float64, paid float64) float64 {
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
