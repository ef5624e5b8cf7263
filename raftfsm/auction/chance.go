package auction

import (
	"slices"

	"gavel/raftfsm/wire"
)

// EqualChance draws the winner among the m best bids of different domains. domains has the domain of
// each bid that may win, best bid first. The results are indices into it: the winner, and the next bid,
// which sets the price. Either is −1 if there is none; without a next bid the price is the reserve.
//
// A domain takes part with its best bid. m is lowered to the number of domains less one, so that a bid
// sets the price, and is at least 1. With m = 1 this is the second-price auction.
//
// The lowest H("chance" ‖ seed ‖ domain) wins. So the order among the m does not matter: no bid changes
// its own price or, among the m, its own chance. Each draw needs a seed of its own, which no bidder knew
// when it bid.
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

// Among draws the winner of a cleared auction by [EqualChance] among the bids with a score of at least 0.
// The reference is the score of the next bid.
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
