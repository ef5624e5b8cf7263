package auction

import (
	"encoding/binary"
	"fmt"

	"gavel/raftfsm/escrow"
)

// Ask is a seller's offer of up to Capacity units, at Price for each unit.
type Ask struct {
	Tie      [32]byte // breaks ties in price: the lower Tie sells first, then the earlier ask
	Price    escrow.Credits
	Capacity uint64
}

// BatchOutcome is the result of a multi-unit auction. Allocation[i] and Payments[i] belong to ask i.
type BatchOutcome struct {
	Allocation []uint64
	Payments   []escrow.Credits // each ask's total payment, not its price per unit
	// Strike is the clearing price: the price of the last winning unit, or 0 if nothing is sold.
	Strike escrow.Credits
}

// ClearBatch buys up to the given number of units, cheapest first, from asks at or below the reserve. The
// pricing rule sets the payments. If too few units are offered, ClearBatch buys all of them. If a rule
// needs the next price and there is none, the reserve is used. The running time is O(n log n) in the
// number of asks, regardless of the number of units. ClearBatch does not know the bidders, so two asks
// from one worker count as two bidders. Use Standing to allow only one ask per bidder. Errors wrap
// ErrRefused or escrow.ErrOverflow.
func ClearBatch(asks []Ask, units uint64, reserve escrow.Credits, pricing Pricing) (BatchOutcome, error) {
	entries, err := asEntries(asks, units, reserve, pricing)
	if err != nil {
		return BatchOutcome{}, fmt.Errorf("clearing batch: %w", err)
	}
	c, err := newLadder(entries).clear(units, reserve, pricing)
	if err != nil {
		return BatchOutcome{}, fmt.Errorf("clearing batch: %w", err)
	}
	out := BatchOutcome{Allocation: make([]uint64, len(asks)), Payments: make([]escrow.Credits, len(asks)), Strike: c.Strike}
	for i := range c.Wins {
		at := placeOf(c.Wins[i].Entry.ID)
		out.Allocation[at], out.Payments[at] = c.Wins[i].Allocation, c.Wins[i].Payment
	}
	return out, nil
}

// asEntries validates the asks, and converts the asks priced at or below the reserve to entries. Each entry's id
// encodes the index of its ask.
func asEntries(asks []Ask, units uint64, reserve escrow.Credits, pricing Pricing) ([]Entry, error) {
	if err := checkPurchase(units, reserve, pricing); err != nil {
		return nil, err
	}
	if len(asks) > MaxAsks {
		return nil, fmt.Errorf("%w: %d asks, want at most %d", ErrRefused, len(asks), MaxAsks)
	}
	entries := make([]Entry, 0, len(asks))
	for i := range asks {
		a := &asks[i]
		if err := checkOffer(a.Price, a.Capacity); err != nil {
			return nil, fmt.Errorf("ask %d: %w", i, err)
		}
		if a.Price <= reserve {
			entries = append(entries, Entry{ID: placeID(i), Tie: a.Tie, Price: a.Price, Units: a.Capacity})
		}
	}
	return entries, nil
}

// checkPurchase checks the ranges of units, reserve and pricing rule.
func checkPurchase(units uint64, reserve escrow.Credits, pricing Pricing) error {
	switch {
	case !pricing.Valid():
		return fmt.Errorf("%w: unknown %v, want a pricing rule of 1 to %d", ErrRefused, pricing, uint8(PricingLast))
	case units == 0 || units > MaxUnits:
		return fmt.Errorf("%w: %d units, want 1 to %d", ErrRefused, units, uint64(MaxUnits))
	case reserve < 0 || !reserve.Valid():
		return fmt.Errorf("%w: the reserve price is %v, want 0 to %v", ErrRefused, reserve, escrow.MaxCredits)
	}
	return nil
}

// placeID turns an index into an id. The ids sort in the same order as the indexes.
func placeID(place int) (id [32]byte) {
	binary.BigEndian.PutUint64(id[24:], uint64(place))
	return id
}

func placeOf(id [32]byte) int { return int(binary.BigEndian.Uint64(id[24:])) }
