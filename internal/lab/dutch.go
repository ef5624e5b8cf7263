package lab

import (
	"math"

	"gavel/raftfsm/draw"
)

// dutchStep is the fraction by which the price of a simulated Dutch auction falls at each tick.
const dutchStep = 0.001

// solveDutch solves a Dutch auction as a sealed first-price auction (Vickrey, J. Finance 1961). The two are equivalent:
// a bidder learns nothing from the falling clock until the auction is over, so it can only choose a price at which to
// stop the clock.
func solveDutch(g *Game) (*Outcome, error) {
	out, err := solveHighestPays(g)
	if sellTop(g).sold {
		out.Note = "a bid is the price at which its bidder stops the clock; the winner waits until an epsilon above the second value, as under first-price"
	}
	return out, err
}

// runClock is a Dutch auction. The clock falls from MaxAmount and ends at the reserve. A bidder stops it at the
// first tick that is not above its bid, and pays that. Of those who stop it at the same tick one is drawn.
func runClock(s *session, offers []offer, seed [32]byte, t *trades) error {
	var first []int
	price := math.Max(s.Reserve, MinAmount)
	for i := range offers {
		if offers[i].price < price {
			continue
		}
		ticks := math.Max(0, math.Ceil(math.Log(offers[i].price/MaxAmount)/math.Log1p(-dutchStep)))
		if stop := amount(credits(MaxAmount * math.Pow(1-dutchStep, ticks))); stop > price {
			price, first = stop, first[:0]
		}
		first = append(first, i)
	}
	if len(first) == 0 {
		return nil
	}
	for _, i := range first {
		t.chance[i] = 1 / float64(len(first))
	}
	winner := first[draw.NewStream(seed).Below(uint64(len(first)))]
	t.got[winner], t.paid[winner] = 1, price
	return nil
}
