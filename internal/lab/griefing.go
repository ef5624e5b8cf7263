package lab

import (
	"context"
	"math/rand/v2"
)

// hurtful lists the griefing strategies, as multiples of a bidder's honest bid. Multiples closer to 1 would often give
// a larger griefing factor, because a bidder loses little near its best bid.
var hurtful = [...]float64{0, 0.5, 1.5, 2, 10}

// certain is the number of standard errors by which a loss must be above 0 to count. The table of
// mechanisms makes more than a hundred such comparisons, so the usual 2 would be too few.
const certain = 4

// harm records how much bidder 0 loses with one griefing strategy, and how much the other bidders lose. Both are
// differences from honest play with the same random draws.
type harm struct {
	own, others moments
}

// harms contains the fairness of honest play, and the harm of each griefing strategy.
type harms struct {
	fairness moments
	by       [len(hurtful)]harm
}

// griefing is a griefing factor: how much the other bidders lose for each credit that the griefer loses. It is 0 if no
// strategy was found that hurts them.
type griefing struct {
	factor float64
	free   bool // the griefer loses nothing, so there is no factor
}

// simulateGriefing plays each round once honestly and once with each griefing strategy.
func (s *session) simulateGriefing(ctx context.Context) (*harms, error) {
	chunks, err := inChunks(ctx, s.Seed, 0, s.Rounds, s.simulateGriefingChunk)
	if err != nil {
		return nil, err
	}
	total := new(harms)
	for c := range chunks {
		total.fairness.merge(chunks[c].fairness)
		for way := range total.by {
			total.by[way].own.merge(chunks[c].by[way].own)
			total.by[way].others.merge(chunks[c].by[way].others)
		}
	}
	return total, nil
}

func (s *session) simulateGriefingChunk(random *rand.Rand, rounds int, into *harms) error {
	r := s.newRound()
	var t trades
	for range rounds {
		s.draw(random, r)
		offers := s.honest(r)
		if err := s.trade(r, offers, &t); err != nil {
			return err
		}
		into.fairness.add(GeometricMean(t.bidders.chance))
		own, others := s.utilities(r, &t)
		bid := offers[0].price
		for way, factor := range hurtful {
			hurtOwn, hurtOthers := own, others
			if offers[0].price = s.scaled(bid, factor); offers[0].price != bid {
				if err := s.trade(r, offers, &t); err != nil {
					return err
				}
				hurtOwn, hurtOthers = s.utilities(r, &t)
			}
			into.by[way].own.add(roundToNano(own - hurtOwn))
			into.by[way].others.add(roundToNano(others - hurtOthers))
		}
	}
	return nil
}

// utilities returns bidder 0's gain from the trades, and the total gain of the other bidders.
func (s *session) utilities(r *round, t *trades) (own, others float64) {
	for i := 1; i < s.Bidders; i++ {
		others += s.utility(r, t, i)
	}
	return s.utility(r, t, 0), others
}

// scaled returns a multiple of an honest bid.
func (s *session) scaled(bid, factor float64) float64 {
	if s.market.contest != nil {
		return s.market.contest.scale(bid, factor)
	}
	return bid * factor
}

// griefing returns the largest griefing factor of all strategies. A strategy counts only if the other bidders' loss is
// statistically significant, and it is clear whether the griefer loses.
func (h *harms) griefing() griefing {
	var worst griefing
	for way := range h.by {
		own, others := &h.by[way].own, &h.by[way].others
		switch {
		case others.mean <= certain*others.standardError():
		case own.mean <= -certain*own.standardError(): // also if it loses nothing in any round
			return griefing{free: true}
		case own.mean > certain*own.standardError():
			worst.factor = max(worst.factor, others.mean/own.mean)
		}
	}
	return worst
}
