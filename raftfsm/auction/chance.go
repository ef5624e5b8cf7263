package auction

import (
	"slices"

	"gavel/raftfsm/wire"
)

// EqualChance draws the winner from the m best bids, counting only one bid per independence domain. The
// argument lists the domain of each bid that may win, best bid first. Both results are indexes into that
// list. next is the best bid after those m, and sets the price. A result is −1 if there is no such bid.
// Without a next bid the price is the reserve.
//
// Each domain takes part with its best bid. m is capped at the number of domains minus one, so that a bid
// remains to set the price. m is never less than 1. With m = 1 this is the second-price auction.
//
// The domain with the lowest H("chance" ‖ seed ‖ domain) wins. So the order among the m best bids does not
// matter: as long as a bid stays among them, its amount affects neither its chance nor its payment. Each
// draw needs its own seed, which the bidders must not know when they bid.
func EqualChance(domains []string, m int, seed [32]byte) (winner, next int) {
	var best []int // the best bid of each of the first m+1 domains
	for i := 0; i < len(domains) && len(best) <= max(1, m); i++ {
		if !slices.ContainsFunc(best, func(j int) bool { return domains[j] == domains[i] }) {
			best = append(best, i)
		}
	}
	switch len(best) {
	case 0:
		return -1, -1
	case 1:
		return best[0], -1
	}
	lot := func(i int) [32]byte { return wire.NewHasher("chance").Fixed(seed).Text(domains[i]).Sum() }
	last := len(best) - 1
	return slices.MinFunc(best[:last], func(i, j int) int { return wire.Compare32(lot(i), lot(j)) }), best[last]
}

// Among returns a copy of o in which the winner is drawn at random from the m best bids, by [EqualChance]. Only bids
// with a score of at least 0 take part, and only the best bid of each independent party. The copy's field Reference,
// which sets the price, is the score of the next party's bid. At least one party is left out of the draw for that
// purpose. If fewer than two parties take part, the copy equals o.
func (o Outcome) Among(m int, seed [32]byte) Outcome {
	var domains []string
	for _, r := range o.Ranking {
		if r.Score >= 0 {
			domains = append(domains, r.Domain)
		}
	}
	if winner, next := EqualChance(domains, m, seed); next >= 0 {
		o.drawn, o.Reference = winner, o.Ranking[next].Score
	}
	return o
}
