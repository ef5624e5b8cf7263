package auction

import (
	"fmt"

	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// Bid is a bid that its worker has revealed.
type Bid struct {
	Worker       [32]byte
	Operator     [32]byte       // identifies the worker's operator; used to break ties
	Domain       string         // the independent party that owns the worker: an operator or a machine
	Price        escrow.Credits // below 0 if the bidder would pay for the work
	FinishMillis uint64         // the promised finish time, in farm time since bidding opened
}

// Validate checks the bid's fields. Clear refuses an invalid bid, and the bidder forfeits its bond.
func (b Bid) Validate() error {
	if !b.Price.Valid() || b.Domain == "" || len(b.Domain) > MaxDomainBytes {
		return fmt.Errorf("checking bid of %x: %w: a bid needs a price within range and a domain of 1 to %d bytes", b.Worker[:4], ErrRefused, MaxDomainBytes)
	}
	return nil
}

// Code encodes or decodes a bid, and refuses an invalid one.
func (b *Bid) Code(c *wire.Coder) {
	c.Bytes32(&b.Worker)
	c.Bytes32(&b.Operator)
	c.String(&b.Domain, MaxDomainBytes)
	b.Price.Code(c)
	c.U64(&b.FinishMillis)
	if c.Err() != nil {
		return
	}
	if err := b.Validate(); err != nil {
		c.Refuse("%v", err)
	}
}

func refuseRepeats(bids []Bid) error {
	seen := make(map[[32]byte]struct{}, len(bids))
	for _, b := range bids {
		if _, ok := seen[b.Worker]; ok {
			return fmt.Errorf("clearing auction: %w: worker %x bids twice", ErrRefused, b.Worker[:4])
		}
		seen[b.Worker] = struct{}{}
	}
	return nil
}
