package auction

import (
	"fmt"
	"math/bits"
	"slices"

	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// BlindOpening is the hidden content of a sealed bid: a total price for a quantity. The nonce keeps others
// from guessing the price and quantity.
type BlindOpening struct {
	Total    escrow.Credits
	Quantity uint64
	Nonce    [32]byte
}

// Seal returns the commitment that hides the bid o, for one bidder in one auction:
//
//	H("blind" ‖ auction ‖ bidder ‖ total ‖ quantity ‖ nonce)
func (o BlindOpening) Seal(auction, bidder [32]byte) [32]byte {
	return wire.NewHasher("blind").Fixed(auction).Fixed(bidder).I64(int64(o.Total)).U64(o.Quantity).Fixed(o.Nonce).Sum()
}

// OpenBlind builds a bid for FillBlind from a bidder's seal, prepayment and opening. The bid counts as
// revealed only if the opening matches the seal and its numbers are in range. The numbers are hidden until
// now, so they could not be checked earlier. OpenBlind therefore treats a bid with invalid numbers as not
// revealed: the bidder loses the prepayment, and the auction continues.
func OpenBlind(seal, auction, bidder [32]byte, prepaid escrow.Credits, opening BlindOpening) BlindBid {
	hidden := BlindBid{Prepaid: prepaid}
	if opening.Seal(auction, bidder) != seal {
		return hidden
	}
	bid := BlindBid{Prepaid: prepaid, Revealed: true, Total: opening.Total, Quantity: opening.Quantity}
	if bid.check() != nil {
		return hidden
	}
	return bid
}

// BlindBid is a buyer's opened bid: Total for Quantity units. Prepaid is an upper bound
// on Total.
type BlindBid struct {
	Prepaid  escrow.Credits
	Revealed bool
	Total    escrow.Credits
	Quantity uint64
}

// BlindOutcome is the result of a blind auction. Element i of each list belongs to bid i.
type BlindOutcome struct {
	Filled    []bool
	Payments  []escrow.Credits
	Refunds   []escrow.Credits // the unspent part of each prepayment
	Forfeited []escrow.Credits // the whole prepayment of a bid that was not revealed or not valid
}

// MaxBlindQuantity is the largest quantity in a blind auction. With this limit, an amount multiplied by a
// quantity fits in 128 bits.
const MaxBlindQuantity = 1 << 40

// FillBlind sells supply to the bids that pay most per unit. Each bid is filled in full or not at all. The
// sale ends at the first bid that does not fit, even if a later bid would fit. At equal unit prices the
// earlier bid goes first. If uniform is true, every winner pays the last winner's unit price, rounded up.
// Otherwise each pays the total that it bid.
//
// A bid forfeits its prepayment if it is not revealed, exceeds its prepayment, or has no quantity. Without that rule, bidders could wait for
// the other bids and then decide whether to reveal their own.
func FillBlind(bids []BlindBid, supply uint64, uniform bool) (BlindOutcome, error) {
	n := len(bids)
	if supply == 0 || supply > MaxBlindQuantity || n > MaxAsks {
		return BlindOutcome{}, fmt.Errorf("filling blind bids: %w: the supply is %d and there are %d bids, want 1 to %d units of supply and at most %d bids", ErrRefused, supply, n, uint64(MaxBlindQuantity), MaxAsks)
	}
	out := BlindOutcome{Filled: make([]bool, n), Payments: make([]escrow.Credits, n), Refunds: make([]escrow.Credits, n), Forfeited: make([]escrow.Credits, n)}
	var order []int
	for i := range bids {
		b := &bids[i]
		if err := b.check(); err != nil {
			return BlindOutcome{}, fmt.Errorf("filling blind bids: bid %d: %w", i, err)
		}
		if !b.Revealed || b.Total > b.Prepaid || b.Quantity == 0 {
			out.Forfeited[i] = b.Prepaid
			continue
		}
		order = append(order, i)
	}
	slices.SortStableFunc(order, func(x, y int) int { return compareRatio(&bids[y], &bids[x]) })
	last := -1
	for _, i := range order {
		if bids[i].Quantity > supply {
			break
		}
		supply -= bids[i].Quantity
		out.Filled[i], last = true, i
	}
	for _, i := range order {
		b := &bids[i]
		if out.Filled[i] {
			pays := b.Total
			if uniform {
				var err error
				// pays is at most the bid's own total, because the bid's unit price is at least the last winner's.
				if pays, err = bids[last].Total.MulDivCeil(int64(b.Quantity), int64(bids[last].Quantity)); err != nil {
					return BlindOutcome{}, fmt.Errorf("filling blind bids: bid %d: %w", i, err)
				}
			}
			out.Payments[i] = pays
		}
		out.Refunds[i] = b.Prepaid - out.Payments[i]
	}
	return out, nil
}

// check checks that a bid's amounts and quantity are in range.
func (b *BlindBid) check() error {
	if b.Prepaid < 0 || !b.Prepaid.Valid() || b.Total < 0 || !b.Total.Valid() || b.Quantity > MaxBlindQuantity {
		return fmt.Errorf("%w: the bid is %v for %d units, prepaid %v: want amounts of 0 to %v and at most %d units", ErrRefused, b.Total, b.Quantity, b.Prepaid, escrow.MaxCredits, uint64(MaxBlindQuantity))
	}
	return nil
}

// compareRatio compares totals per unit exactly, by cross-multiplication.
func compareRatio(a, b *BlindBid) int {
	ahi, alo := bits.Mul64(uint64(a.Total), b.Quantity)
	bhi, blo := bits.Mul64(uint64(b.Total), a.Quantity)
	switch {
	case ahi != bhi && ahi < bhi, ahi == bhi && alo < blo:
		return -1
	case ahi == bhi && alo == blo:
		return 0
	}
	return 1
}
