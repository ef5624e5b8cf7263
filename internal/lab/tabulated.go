package lab

import (
	"math"
	"slices"

	"gavel/raftfsm/auction"
	"gavel/raftfsm/escrow"
)

// tabulated lists the auction rules that only Measure simulates, for its table of mechanisms. Simulate does not offer
// them for two reasons. Their honest bids are right only for the values that Measure uses. They also have no strategies
// for colluding bidders or for bidders with several identities.
var tabulated = []market{
	{name: "tullock", contest: &proportionalPlay, clear: sellShares(false)}, // α = 1
	{name: "all-pay-auction", contest: byValue(allPayBid), clear: sellForAllBids},
	{name: "winner-take-all", contest: &play{bids: knowingBids, scale: anyMultiple}, clear: sellOne(true)},
	{name: "second-price-burn", clear: sellOne(false)},
	{name: "second-price-smooth", contest: byValue(smoothBid), clear: sellAndReturn},
	{name: "attested-floor", clear: sellOne(false)}, // open bids end at the second value, and the floor only divides the price
	{name: "blind-fill", units: true, clear: fillBlind},
	{name: "score", reverse: true, reserve: true, clear: buyOne},
	{name: "assignment", reverse: true, reserve: true, units: true, clear: assignBuilds},
}

// tabulatedTerms describes the extra assumptions under which the tabulated markets are measured.
const tabulatedTerms = "Tullock's α is 1, a blind bid is for one unit, a score's value does not fall with time, and the builds of an assignment are equal."

// byValue returns a play in which each of the n bidders computes its bid only from its own value.
func byValue(bid func(value, n float64) float64) *play {
	return &play{scale: anyMultiple, bids: func(_ *session, values []float64) []float64 {
		bids := make([]float64, len(values))
		for i, v := range values {
			bids[i] = bid(v, float64(len(values)))
		}
		return bids
	}}
}

// allPayBid returns the equilibrium bid in an all-pay auction with n bidders whose values are uniform on [0, 1]. It
// equals the bidder's expected payment in a second-price auction.
func allPayBid(v, n float64) float64 { return (n - 1) / n * math.Pow(v, n) }

// smoothBid returns the equilibrium bid for values that are uniform on [0, 1], if each of n bidders gets an equal part
// of the price back. The bid exceeds the value, because a loser gains from a higher price.
func smoothBid(v, n float64) float64 { return (n*v + 1) / (n + 1) }

// knowingBids returns the bids of bidders who know all values: the top bidder bids just above the second value, and the
// others bid their values.
func knowingBids(_ *session, values []float64) []float64 {
	bids, order := slices.Clone(values), ranked(values, false)
	bids[order[0]] = values[order[1]] + MinAmount
	return bids
}

// sellForAllBids gives the slot to the highest bid, and takes every bid.
func sellForAllBids(s *session, offers []offer, seed [32]byte, t *trades) error {
	err := sellOne(true)(s, offers, seed, t)
	for i := range offers {
		t.paid[i] = offers[i].price
	}
	return err
}

// sellAndReturn sells at the second price, and returns that to all bidders in equal parts.
func sellAndReturn(s *session, offers []offer, seed [32]byte, t *trades) error {
	err := sellOne(false)(s, offers, seed, t)
	part := slices.Max(t.paid) / float64(len(offers))
	for i := range offers {
		t.paid[i] -= part
	}
	return err
}

// fillBlind clears the offers with auction.FillBlind. All winners pay the last winning price.
func fillBlind(s *session, offers []offer, _ [32]byte, t *trades) error {
	bids := make([]auction.BlindBid, len(offers))
	for i, price := range prices(offers) {
		bids[i] = auction.BlindBid{Prepaid: price, Revealed: true, Total: price, Quantity: 1}
	}
	out, err := auction.FillBlind(bids, uint64(s.Units), true)
	for i, filled := range out.Filled {
		if filled {
			t.got[i], t.chance[i], t.paid[i] = 1, 1, amount(out.Payments[i])
		}
	}
	return err
}

// assignBuilds clears the offers with auction.Assign, for builds that are all equal.
func assignBuilds(s *session, offers []offer, _ [32]byte, t *trades) error {
	asks := make([][]escrow.Credits, len(offers))
	for i, price := range prices(offers) {
		asks[i] = slices.Repeat([]escrow.Credits{price}, s.Units)
	}
	out, err := auction.Assign(slices.Repeat([]escrow.Credits{credits(s.Reserve)}, s.Units), asks)
	for _, i := range out.Worker {
		if i >= 0 {
			t.got[i], t.chance[i], t.paid[i] = 1, 1, amount(out.Payments[i])
		}
	}
	return err
}
