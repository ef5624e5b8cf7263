package lab

import "math"

// sale is the result of selling a single unit to the bidder with the highest value.
type sale struct {
	winner int // its index
	price  float64
	sold   bool
}

// sellTop sells the unit to the highest value, and among equal ones to the lowest index, at the
// second highest value or the reserve.
func sellTop(g *Game) sale {
	order := ranked(g.Values, false)
	s := sale{winner: order[0], price: math.Max(g.Reserve, valueAtRank(g.Values, order, 1, 0))}
	s.sold = g.Values[s.winner] >= g.Reserve
	return s
}

func (s sale) outcome(g *Game) *Outcome {
	out := newOutcome(len(g.Values))
	copy(out.Bids, g.Values)
	if s.sold {
		out.Allocations[s.winner], out.Payments[s.winner] = 1, s.price
		out.Utilities[s.winner] = g.Values[s.winner] - s.price
	} else {
		out.Note = "no value reaches the reserve, so nothing is sold"
	}
	return out
}

// solveHighestPays solves the first-price auction, in which the highest bidder wins and pays its bid. All values are
// known, so the top bidder bids the second value and wins the tie (Bertrand competition: the limit of bidding a little
// more).
func solveHighestPays(g *Game) (*Outcome, error) {
	s := sellTop(g)
	out := s.outcome(g)
	if s.sold {
		out.Bids[s.winner] = s.price
		out.Note = "the winner bids an epsilon more than the second value; the lowest place wins among equal values"
	}
	return out, nil
}

// solveSecondPrice solves the second-price auction, in which bidding one's value is a dominant strategy (Vickrey, J.
// Finance 1961).
func solveSecondPrice(g *Game) (*Outcome, error) { return sellTop(g).outcome(g), nil }

// solveSecondPriceBurn solves a second-price auction whose revenue is destroyed. Destroying it does not change any bid.
func solveSecondPriceBurn(g *Game) (*Outcome, error) {
	s := sellTop(g)
	out := s.outcome(g)
	if s.sold {
		out.Note = "payments are destroyed: bidders bid as in a second-price auction, all holders of credits gain equally, and shill bids earn the seller nothing"
	}
	return out, nil
}

// solveSecondPriceSmooth solves a second-price auction in which each of the n bidders gets back price/n. A loser then
// gains from a high price, so truthful bids are not an equilibrium: the second bidder would bid just below the top
// value.
//
// Every price p from the second value to the top value is an equilibrium if both bid it. Outbidding would cost the
// second bidder p − v ≥ 0, and the winner gains nothing by losing. The solver returns the lowest such price, which
// is also the price if the refunds go to non-bidders. The winner gets a refund too, so a reserve r excludes only values
// below r·(1 − 1/n).
func solveSecondPriceSmooth(g *Game) (*Outcome, error) {
	s := sellTop(g)
	part := s.price / float64(len(g.Values))
	s.sold = g.Values[s.winner] >= g.Reserve*(1-1/float64(len(g.Values)))
	out := s.outcome(g)
	if !s.sold {
		return out, nil
	}
	out.Bids[s.winner] = s.price
	for i := range out.Utilities {
		out.Utilities[i] += part
	}
	out.Note = "revenue is returned to the bidders in equal parts, which utilities include and payments do not; truthful bids are not an equilibrium, because a loser gains by raising the price; this is the lowest equilibrium price, and others go up to the top value; a bidder with more names gets more parts"
	return out, nil
}
