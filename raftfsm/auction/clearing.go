package auction

import (
	"fmt"

	"gavel/raftfsm/escrow"
)

// Win is a winning bid.
type Win struct {
	Entry      Entry
	Allocation uint64         // number of units that the bid sells, at least 1
	Payment    escrow.Credits // the total payment for those units
}

// Clearing is the result of buying units from the bids in a [Standing] (an order book).
type Clearing struct {
	Wins   []Win          // in the order of sale
	Units  uint64         // units bought; fewer than asked for if fewer are offered within the reserve
	Strike escrow.Credits // price of the last unit, 0 if none is sold
}

// sale is the working state of ladder.clear: the winning bids so far, and the totals that the pricing
// rules need.
type sale struct {
	ladder  *ladder
	wins    []Win
	asked   uint64
	bought  uint64
	offered uint64 // units offered within the reserve
	cost    wide   // the total cost at the winners' own prices
	after   escrow.Credits
	reserve escrow.Credits
}

// clear finds the winners in one pass and then prices each of them.
func (l *ladder) clear(units uint64, reserve escrow.Credits, pricing Pricing) (Clearing, error) {
	s := sale{ladder: l, asked: units, after: reserve, reserve: reserve}
	l.ascend(func(e *Entry) bool {
		if e.Price > reserve {
			return false
		}
		if s.bought == units { // the first loser
			s.after = e.Price
			return false
		}
		take := min(units-s.bought, e.Units)
		s.wins = append(s.wins, Win{Entry: *e, Allocation: take})
		s.bought += take
		s.cost = s.cost.plus(product(e.Price, take))
		return true
	})
	if pricing == PricingVCG {
		_, s.offered = l.countWithin(reserve)
	}
	for i := range s.wins {
		paid, err := s.payment(i, pricing)
		if err != nil {
			return Clearing{}, fmt.Errorf("paying %d units of %x: %w", s.wins[i].Allocation, s.wins[i].Entry.ID[:4], err)
		}
		s.wins[i].Payment = paid
	}
	out := Clearing{Wins: s.wins, Units: s.bought}
	if n := len(s.wins); n > 0 {
		out.Strike = s.wins[n-1].Entry.Price
	}
	return out, nil
}

// payment returns the total that the winning bid s.wins[i] is paid under the given pricing rule.
func (s *sale) payment(i int, pricing Pricing) (escrow.Credits, error) {
	w, last := &s.wins[i], len(s.wins)-1
	switch pricing {
	case PricingVCG:
		return s.clarke(w)
	case PricingUniform:
		return product(s.nextUnitPrice(last), w.Allocation).credits()
	case PricingUniformLast:
		return product(s.wins[last].Entry.Price, w.Allocation).credits()
	case PricingGSP:
		return product(w.Entry.Price, w.Allocation-1).plus(product(s.nextUnitPrice(i), 1)).credits()
	}
	return product(w.Entry.Price, w.Allocation).credits()
}

// nextUnitPrice returns the price of the next unit on offer after those that s.wins[i] has sold, with units sorted
// cheapest first. That unit may belong to the same bidder. If there is none, it returns the highest allowed price (the
// reserve).
func (s *sale) nextUnitPrice(i int) escrow.Credits {
	switch w := &s.wins[i]; {
	case w.Allocation < w.Entry.Units:
		return w.Entry.Price
	case i+1 < len(s.wins):
		return s.wins[i+1].Entry.Price
	}
	return s.after
}

// clarke returns the VCG payment for w: the cost of the purchase if w had not bid, minus the cost of the
// units actually bought from other bidders. A unit that nobody supplies costs the reserve.
//
// Without w, the purchase would take the cheapest s.asked units of the other bidders. Those units plus all
// of w's units are the cheapest s.asked + w.Entry.Units units overall. So their cost is one prefix sum
// minus the cost of w's units.
func (s *sale) clarke(w *Win) (escrow.Credits, error) {
	reach := min(s.asked+w.Entry.Units, s.offered)
	_, cost, _ := s.ladder.prefix(reach)
	without := cost.minus(product(w.Entry.Price, w.Entry.Units)).
		plus(product(s.reserve, s.asked-(reach-w.Entry.Units)))
	with := s.cost.minus(product(w.Entry.Price, w.Allocation)).
		plus(product(s.reserve, s.asked-s.bought))
	return without.minus(with).credits()
}
