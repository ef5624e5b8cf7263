package auction

import (
	"fmt"

	"gavel/raftfsm/escrow"
)

// Entry is a bid in a Standing (an order book): the bidder ID offers up to Units units at Price each. Entries are sold
// in order of Price, then Tie, then ID.
type Entry struct {
	ID    [32]byte
	Tie   [32]byte
	Price escrow.Credits
	Units uint64
}

// Standing is an order book: it keeps open bids in the order of sale, one per bidder. Looking up an id takes constant
// time, clearing takes O(w · log n) for w winners, and every other operation takes O(log n). Results depend only on
// the set of entries, not on the order of insertion. A Standing is not safe for concurrent use. Errors wrap ErrRefused
// or escrow.ErrOverflow, and an operation that fails changes nothing.
type Standing struct {
	ladder *ladder
	byID   map[[32]byte]int32 // each bidder's index in ladder.rungs; never iterated, so map order cannot matter
}

// Purchase is the result of Standing.Prefix: the cost of buying a number of the cheapest units.
type Purchase struct {
	Units  uint64 // units bought; fewer than requested if fewer are offered
	Cost   escrow.Credits
	Strike escrow.Credits // price of the last unit; 0 if none is bought
}

// NewStanding builds a Standing from entries in O(n log n).
func NewStanding(entries []Entry) (*Standing, error) {
	if len(entries) > MaxAsks {
		return nil, fmt.Errorf("standing bids: %w: there are %d bids, want at most %d", ErrRefused, len(entries), MaxAsks)
	}
	s := &Standing{byID: make(map[[32]byte]int32, len(entries))}
	for i := range entries {
		if err := s.check(&entries[i]); err != nil {
			return nil, fmt.Errorf("standing bids: %w", err)
		}
		s.byID[entries[i].ID] = 0
	}
	s.ladder = newLadder(entries)
	for at := 1; at < len(s.ladder.rungs); at++ {
		s.byID[s.ladder.rungs[at].entry.ID] = int32(at)
	}
	return s, nil
}

// check refuses an entry that is invalid or whose bidder already has an entry.
func (s *Standing) check(e *Entry) error {
	if err := checkOffer(e.Price, e.Units); err != nil {
		return fmt.Errorf("bid of %x: %w", e.ID[:4], err)
	}
	if _, ok := s.byID[e.ID]; ok {
		return fmt.Errorf("bid of %x: %w: this bidder already has a bid; remove that bid first", e.ID[:4], ErrRefused)
	}
	return nil
}

// checkOffer checks the ranges of a bid's price and units.
func checkOffer(price escrow.Credits, units uint64) error {
	switch {
	case price < 0 || !price.Valid():
		return fmt.Errorf("%w: a price of %v, want 0 to %v", ErrRefused, price, escrow.MaxCredits)
	case units == 0 || units > MaxUnits:
		return fmt.Errorf("%w: %d units, want 1 to %d", ErrRefused, units, uint64(MaxUnits))
	}
	return nil
}

// Insert adds a bid. The bidder must not already have a bid.
func (s *Standing) Insert(e Entry) error {
	if s.Len() >= MaxAsks {
		return fmt.Errorf("inserting bid: %w: there are %d bids, the limit is %d", ErrRefused, s.Len(), MaxAsks)
	}
	if err := s.check(&e); err != nil {
		return fmt.Errorf("inserting %w", err)
	}
	s.byID[e.ID] = s.ladder.add(e)
	return nil
}

// Remove removes and returns a bidder's entry. It returns false if there is none.
func (s *Standing) Remove(id [32]byte) (Entry, bool) {
	at, ok := s.byID[id]
	if !ok {
		return Entry{}, false
	}
	e := s.ladder.rungs[at].entry
	s.ladder.drop(at)
	delete(s.byID, id)
	return e, true
}

// Reduce takes units from a bidder's entry. An entry without units left is removed.
func (s *Standing) Reduce(id [32]byte, units uint64) error {
	e, ok := s.Get(id)
	switch {
	case !ok:
		return fmt.Errorf("reducing bid of %x: %w: this bidder has no standing bid", id[:4], ErrRefused)
	case units == 0 || units > e.Units:
		return fmt.Errorf("reducing bid of %x: %w: %d units, want 1 to %d (the units that remain)", id[:4], ErrRefused, units, e.Units)
	case units == e.Units:
		s.Remove(id)
	default:
		s.ladder.reduce(s.byID[id], units)
	}
	return nil
}

// Get returns a bidder's entry.
func (s *Standing) Get(id [32]byte) (Entry, bool) {
	at, ok := s.byID[id]
	if !ok {
		return Entry{}, false
	}
	return s.ladder.rungs[at].entry, true
}

// Len returns the number of bids.
func (s *Standing) Len() int { return len(s.byID) }

// Units returns the sum of the units of all bids.
func (s *Standing) Units() uint64 { return s.ladder.rungs[s.ladder.root].units }

// Rank returns how many entries come before a bidder's entry.
func (s *Standing) Rank(id [32]byte) (int, bool) {
	at, ok := s.byID[id]
	if !ok {
		return 0, false
	}
	return s.ladder.rank(at), true
}

// At returns the entry with the given rank, counted from 0.
func (s *Standing) At(rank int) (Entry, bool) {
	if rank < 0 || rank >= s.Len() {
		return Entry{}, false
	}
	return *s.ladder.at(rank), true
}

// First returns the entry that sells next.
func (s *Standing) First() (Entry, bool) { return s.At(0) }

// Prefix returns the cost of the given number of cheapest units, or of all units if
// there are fewer. A cost out of range gives escrow.ErrOverflow.
func (s *Standing) Prefix(units uint64) (Purchase, error) {
	bought, sum, strike := s.ladder.prefix(units)
	cost, err := sum.credits()
	if err != nil {
		return Purchase{}, fmt.Errorf("pricing the cheapest %d units: %w", bought, err)
	}
	return Purchase{Units: bought, Cost: cost, Strike: strike}, nil
}

// Strike returns the highest price among the given number of cheapest units. It
// returns false if fewer are offered, or if units is 0.
func (s *Standing) Strike(units uint64) (escrow.Credits, bool) {
	bought, _, last := s.ladder.prefix(units)
	return last, units > 0 && bought == units
}

// CountWithin returns how many entries have the given price or a lower one.
func (s *Standing) CountWithin(price escrow.Credits) int {
	count, _ := s.ladder.countWithin(price)
	return count
}

// UnitsWithin returns how many units are offered at the given price or a lower one.
func (s *Standing) UnitsWithin(price escrow.Credits) uint64 {
	_, units := s.ladder.countWithin(price)
	return units
}

// Clear buys up to the given number of units, cheapest first, from bids at or below the
// reserve, and prices them by a rule, as ClearBatch does. It does not change the bids;
// call Reduce for the units that were bought.
func (s *Standing) Clear(units uint64, reserve escrow.Credits, pricing Pricing) (Clearing, error) {
	if err := checkPurchase(units, reserve, pricing); err != nil {
		return Clearing{}, fmt.Errorf("clearing standing bids: %w", err)
	}
	c, err := s.ladder.clear(units, reserve, pricing)
	if err != nil {
		return Clearing{}, fmt.Errorf("clearing standing bids: %w", err)
	}
	return c, nil
}
