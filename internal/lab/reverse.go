package lab

// purchase contains the winning sellers and the price of an efficient reverse auction of equal units.
type purchase struct {
	winners []int   // cheapest first
	price   float64 // the lowest losing cost, or the reserve
}

// buyCheapest buys from the cheapest sellers at or below the reserve.
func buyCheapest(g *Game) purchase {
	order := ranked(g.Values, true)
	for len(order) > 0 && g.Values[order[len(order)-1]] > g.Reserve {
		order = order[:len(order)-1]
	}
	return purchase{winners: order[:min(g.Units, len(order))], price: valueAtRank(g.Values, order, g.Units, g.Reserve)}
}

// outcome returns an Outcome in which every winner is paid the same price. The equilibria of vickrey and of the five
// pricing rules for batches all have this outcome, with different bids. If every supplier has one unit, the rules pay
// differently only if bidders do not know each other's costs.
func (p purchase) outcome(g *Game) *Outcome {
	out := newOutcome(len(g.Values))
	copy(out.Bids, g.Values)
	for _, i := range p.winners {
		out.Allocations[i], out.Payments[i] = 1, p.price
		out.Utilities[i] = p.price - g.Values[i]
	}
	if len(p.winners) == 0 {
		out.Note = "no cost is at or below the reserve, so nothing is bought"
	}
	return out
}

// solveLowestTruthful solves the reverse rules vickrey, vcg and uniform. If each supplier has one unit, its bid never
// determines its own price, so it is best to bid its cost (Vickrey, J. Finance 1961).
func solveLowestTruthful(g *Game) (*Outcome, error) { return buyCheapest(g).outcome(g), nil }

// solveLowestLast solves the reverse auction in which all winners are paid the last winner's bid. That winner bids just
// below the lowest losing cost. The other winners' bids change nothing.
func solveLowestLast(g *Game) (*Outcome, error) {
	p := buyCheapest(g)
	out := p.outcome(g)
	if n := len(p.winners); n > 0 {
		out.Bids[p.winners[n-1]] = p.price
		out.Note = "the last winner bids an epsilon less than the lowest losing cost, or the reserve"
	}
	return out, nil
}

// solveLowestShaded solves the reverse auctions in which winners are paid their own bid (first) or the next higher bid
// (gsp). Every winner bids as much as it can without losing. Under gsp the cheapest bidder is paid least, so nobody
// wants to be the cheapest.
func solveLowestShaded(g *Game) (*Outcome, error) {
	p := buyCheapest(g)
	out := p.outcome(g)
	for _, i := range p.winners {
		out.Bids[i] = p.price
	}
	if len(p.winners) > 0 {
		out.Note = "every winner bids an epsilon less than the lowest losing cost, or the reserve; other equilibria pay the same"
	}
	return out, nil
}
