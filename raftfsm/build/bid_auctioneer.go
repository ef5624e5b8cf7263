package build

import "gavel/raftfsm/draw"

// The auctioneer is a coordinator that is drawn for one auction. It opens, closes and clears the auction, and earns a fee.
// It cannot choose the winner, because every replica computes the award.

// drawAuctioneer picks a coordinator at random. It prefers one whose operator owns none of the workers that have bid.
func (b *Build) drawAuctioneer(e *Env, seed [32]byte) ID {
	n := len(e.Coordinators)
	first := int(draw.NewStream(seed).Below(uint64(n)))
	for i := range n {
		m := &e.Coordinators[(first+i)%n]
		bids := false
		for j := range b.Bids {
			w := e.Worker(b.Bids[j].Worker)
			bids = bids || w != nil && w.Operator == m.Operator
		}
		if !bids {
			return m.ID
		}
	}
	return e.Coordinators[first].ID
}

// Act returns the auctioneer's next step, or false if no step is due.
func (b *Build) Act() (Act, bool) {
	switch {
	case b.Auctioneer == (ID{}):
		return 0, false
	case b.State == Queued && b.Dispatched:
		return ActOpen, true
	case b.State == Bidding && b.BiddingDone:
		return ActClose, true
	case b.State == Revealing && b.RevealsDone && !b.awaitsLots():
		return ActClear, true
	}
	return 0, false
}

// updateActDeadline starts the auctioneer's deadline if a step is due and no deadline is running. If no step is due, it clears the deadline.
func (b *Build) updateActDeadline(e *Env) {
	_, due := b.Act()
	switch {
	case !due:
		b.ActDeadline = 0
	case b.ActDeadline == 0:
		b.ActDeadline = e.Now + e.Params.AuctioneerMillis
	}
}

// Perform carries out the auctioneer's next step.
func (b *Build) Perform(e *Env, coordinator ID, m *Auctioneer) Outcome {
	act, due := b.Act()
	if !due || act != m.Act || b.Auction() != m.Auction {
		return Refuse(CodeWrongState, "the auctioneer's step (%v) is not due in this auction", m.Act)
	}
	if b.Auctioneer != coordinator {
		return Refuse(CodeNotAllowed, "another coordinator was drawn as auctioneer")
	}
	b.ActDeadline = 0
	switch act {
	case ActOpen:
		b.openBidding(e)
	case ActClose:
		b.close(e)
	case ActClear:
		b.award(e)
	}
	b.updateActDeadline(e)
	return Outcome{Subject: b.ID}
}
