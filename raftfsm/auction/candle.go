package auction

import (
	"bytes"
	"fmt"

	"gavel/raftfsm/draw"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// MaxPeriods is the maximum number of periods that one candle auction sells. With more periods, the number
// of ranges and partitions to search grows quickly.
const MaxPeriods = 4

// RangeCount returns the number of contiguous ranges in n periods: n·(n+1)/2. It
// returns 0 if periods is out of range.
func RangeCount(periods int) int {
	if periods < 1 || periods > MaxPeriods {
		return 0
	}
	return periods * (periods + 1) / 2
}

// CandleBid offers an amount per period for a range of periods.
type CandleBid struct {
	Bidder      [32]byte
	First, Last uint8 // from 1, inclusive
	PerPeriod   escrow.Credits
}

// Total returns the cost of the bid if it wins.
func (b CandleBid) Total() (escrow.Credits, error) {
	if err := b.Validate(MaxPeriods); err != nil {
		return 0, fmt.Errorf("pricing candle bid: %w", err)
	}
	return b.total(), nil
}

// total returns the cost of the bid if it wins. Unlike Total, it assumes that the bid is valid.
func (b CandleBid) total() escrow.Credits {
	return b.PerPeriod * escrow.Credits(b.Last-b.First+1)
}

// Validate checks that the range fits an auction with the given number of periods. It also checks that the
// amount is above 0 and that the amount's sum over all periods does not overflow.
func (b CandleBid) Validate(periods uint8) error {
	switch {
	case periods < 1 || periods > MaxPeriods:
		return fmt.Errorf("%w: the auction has %d periods, want 1 to %d", ErrRefused, periods, MaxPeriods)
	case b.First < 1 || b.Last < b.First || b.Last > periods:
		return fmt.Errorf("%w: periods %d to %d are invalid: want a range within 1 to %d", ErrRefused, b.First, b.Last, periods)
	case b.PerPeriod <= 0 || !b.PerPeriod.Valid():
		return fmt.Errorf("%w: the bid is %v per lease period, want more than 0", ErrRefused, b.PerPeriod)
	case b.PerPeriod > escrow.MaxCredits/MaxPeriods:
		return fmt.Errorf("a bid of %v per lease period: %w", b.PerPeriod, escrow.ErrOverflow)
	}
	return nil
}

// Code encodes or decodes the bid in its canonical form. Decoding refuses a bid that is invalid even in an auction with
// MaxPeriods periods.
func (b *CandleBid) Code(c *wire.Coder) {
	c.Bytes32(&b.Bidder)
	c.U8(&b.First)
	c.U8(&b.Last)
	b.PerPeriod.Code(c)
	if !c.Decoding() || c.Err() != nil {
		return
	}
	if err := b.Validate(MaxPeriods); err != nil {
		c.Refuse("%v", err)
	}
}

// overlapsOrAdjoins reports whether two ranges share a period or are adjacent.
func (b CandleBid) overlapsOrAdjoins(o CandleBid) bool {
	return int(b.First) <= int(o.Last)+1 && int(o.First) <= int(b.Last)+1
}

// CandleBook is the state of a candle auction: the best bid for each range. Bids that were outbid are
// dropped, so the book holds at most ten bids.
type CandleBook struct {
	Periods uint8
	Best    []CandleBid // sorted by First, then Last; one for each range that has a bid
}

// NewCandleBook returns an auction without bids. periods must be 1 to MaxPeriods.
func NewCandleBook(periods uint8) CandleBook { return CandleBook{Periods: periods} }

// Clone returns a deep copy.
func (k *CandleBook) Clone() CandleBook {
	return CandleBook{Periods: k.Periods, Best: append([]CandleBid(nil), k.Best...)}
}

func compareRange(a, b CandleBid) int {
	if a.First != b.First {
		return int(a.First) - int(b.First)
	}
	return int(a.Last) - int(b.Last)
}

// Code encodes or decodes the book in its canonical form. Decoding refuses a book that no sequence of bids could have
// made. The zero value has no periods and no bids.
func (k *CandleBook) Code(c *wire.Coder) {
	c.U8(&k.Periods)
	wire.Records(c, &k.Best, RangeCount(MaxPeriods))
	if !c.Decoding() || c.Err() != nil {
		return
	}
	if k.Periods > MaxPeriods {
		c.Refuse("a candle auction has %d lease periods, but at most %d are allowed", k.Periods, MaxPeriods)
		return
	}
	for i, b := range k.Best {
		if err := b.Validate(k.Periods); err != nil {
			c.Refuse("%v", err)
			return
		}
		if i > 0 && compareRange(k.Best[i-1], b) >= 0 {
			c.Refuse("a candle auction's ranges are out of order")
			return
		}
		for _, o := range k.Best[:i] {
			if o.Bidder == b.Bidder && !b.overlapsOrAdjoins(o) {
				c.Refuse("a candle auction's bidder holds lease periods %d to %d and %d to %d, but one bidder's periods must have no gap", o.First, o.Last, b.First, b.Last)
				return
			}
		}
	}
}

// Place adds a bid. The bid must exceed the best bid for exactly the same range. If the bidder already has
// the best bid for other ranges, the new range must overlap or adjoin each of them, so that the periods
// that one bidder wins have no gap. A person who bids under two names can avoid this rule. Errors wrap
// ErrRefused or escrow.ErrOverflow.
func (k *CandleBook) Place(b CandleBid) error {
	if err := b.Validate(k.Periods); err != nil {
		return fmt.Errorf("placing candle bid: %w", err)
	}
	at, found := len(k.Best), false
	for i, o := range k.Best {
		switch order := compareRange(o, b); {
		case order == 0:
			if b.PerPeriod <= o.PerPeriod {
				return fmt.Errorf("placing candle bid: %w: %v per lease period does not beat the best bid of %v for periods %d to %d", ErrRefused, b.PerPeriod, o.PerPeriod, b.First, b.Last)
			}
			at, found = i, true
		case order > 0 && at == len(k.Best):
			at = i
		}
		if o.Bidder == b.Bidder && !b.overlapsOrAdjoins(o) {
			return fmt.Errorf("placing candle bid: %w: periods %d to %d would leave a gap next to periods %d to %d, which this bidder is winning", ErrRefused, b.First, b.Last, o.First, o.Last)
		}
	}
	if found {
		k.Best[at] = b
		return nil
	}
	k.Best = append(k.Best[:at], append([]CandleBid{b}, k.Best[at:]...)...)
	return nil
}

// Winners returns the set of non-overlapping bids with the highest total. Periods may
// stay unsold. At equal totals, the set with the lowest serialisation wins. The
// serialisation is First, Last and Bidder of each bid, in order.
func (k *CandleBook) Winners() ([]CandleBid, escrow.Credits) {
	return bestBidSet(k.Best, 1)
}

// RunnerUp returns the best set of non-overlapping bids that has none of the winning bids.
func (k *CandleBook) RunnerUp() ([]CandleBid, escrow.Credits) {
	winners, _ := k.Winners()
	var others []CandleBid
	for _, b := range k.Best {
		won := false
		for _, w := range winners {
			won = won || w == b
		}
		if !won {
			others = append(others, b)
		}
	}
	return bestBidSet(others, 1)
}

// bestBidSet returns the set of non-overlapping bids with the highest total, for the periods from `next` onwards.
func bestBidSet(bids []CandleBid, next uint8) (winners []CandleBid, total escrow.Credits) {
	for _, b := range bids {
		if b.First < next {
			continue
		}
		rest, sum := bestBidSet(bids, b.Last+1)
		sum += b.total() // Place and Code have checked that this cannot overflow
		found := append([]CandleBid{b}, rest...)
		if winners == nil || sum > total || sum == total && bytes.Compare(serialised(found), serialised(winners)) < 0 {
			winners, total = found, sum
		}
	}
	return winners, total
}

func serialised(bids []CandleBid) []byte {
	var out []byte
	for _, b := range bids {
		out = append(append(out, b.First, b.Last), b.Bidder[:]...)
	}
	return out
}

// CloseSample picks, after the fact, the moment at which a candle auction closed. The bids are recorded
// (sampled) several times during the auction's ending period, and the result is the index of the sample
// that counts. All samples are equally likely. The seed must be created after the last sample. CloseSample
// panics if samples is less than 1.
func CloseSample(seed [32]byte, samples int) int {
	if samples < 1 {
		panic(fmt.Sprintf("auction: closing at one of %d samples, want at least 1", samples))
	}
	return int(draw.NewStream(seed).Below(uint64(samples)))
}

// CommunitySlots splits a lease pool's slots into two parts. A fifth, rounded down, goes to community projects. The
// rest is auctioned.
func CommunitySlots(slots uint64) (community, auctioned uint64) {
	return slots / 5, slots - slots/5
}
