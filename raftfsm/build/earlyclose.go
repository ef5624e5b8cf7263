package build

import (
	"slices"

	"gavel/raftfsm/wire"
)

// This file has RuleEarlyClose: bidding ends as soon as every invited worker has sealed a bid or passed. The farm waits for
// busy workers too. Otherwise the last bidder could end the auction at a moment when a cheaper rival is busy.
// docs/spec/PROTOCOL.md, 7.2.

// TypePass is signed by a worker, and says that it will not bid in an auction. Only under RuleEarlyClose.
const TypePass Type = 106

// Pass is a worker's final answer that it does not bid.
type Pass struct{ Build, Auction ID }

// Code is the canonical encoding.
func (m *Pass) Code(c *wire.Coder) {
	c.Bytes32(&m.Build)
	c.Bytes32(&m.Auction)
}

// codeAnswers codes who has answered without a bid, and when bidding ended.
func (b *Build) codeAnswers(c *wire.Coder) {
	wire.List(c, &b.Passed, MaxInvited, (*wire.Coder).Bytes32)
	wire.List(c, &b.Barred, MaxInvited, (*wire.Coder).Bytes32)
	c.I64(&b.ClosedAt)
}

// Pass records that an invited worker does not bid. A pass costs nothing, and cannot be taken back.
func (b *Build) Pass(e *Env, worker *Worker, m *Pass) Outcome {
	switch {
	case !b.Rules.Has(RuleEarlyClose):
		return Refuse(CodeNotAllowed, "the build's rules know no pass")
	case !b.takesBids(e, m.Auction):
		return Refuse(CodeWrongState, "the auction is not accepting bids now")
	case b.hasPassed(worker.ID):
		return Outcome{Subject: m.Auction}
	case b.hasBid(worker.ID):
		return Refuse(CodeExists, "this worker has already bid")
	case !b.MayBid(worker.ID):
		return Refuse(CodeNotAllowed, "this worker was not invited to bid")
	}
	b.Passed = append(b.Passed, worker.ID)
	b.closeIfAnswered(e)
	return Outcome{Subject: m.Auction}
}

func (b *Build) hasPassed(worker ID) bool { return slices.Contains(b.Passed, worker) }

// answered says that a worker has bid or passed, or that bidding has ended without it because it may not bid.
func (b *Build) answered(worker ID) bool {
	return b.hasBid(worker) || b.hasPassed(worker) || slices.Contains(b.Barred, worker)
}

// unanswered returns how many invited workers can still bid or pass. barred are those that have not answered and may not bid:
// workers of the auctioneer's operator, and those that are leased to another account.
func (b *Build) unanswered(e *Env) (awaited int, barred []ID) {
	operator := b.auctioneersOperator(e)
	for _, id := range b.Bidders() {
		switch w := e.Peek(id); {
		case b.hasBid(id), b.hasPassed(id):
		case w == nil, w.Operator != operator && w.Serves(b.Requester):
			awaited++
		default:
			barred = append(barred, id)
		}
	}
	return awaited, barred
}

// closeIfAnswered ends the bidding if no further bid can come.
func (b *Build) closeIfAnswered(e *Env) {
	if !b.Rules.Has(RuleEarlyClose) {
		return
	}
	if awaited, barred := b.unanswered(e); awaited == 0 {
		b.Barred = barred
		b.stopBids(e)
		b.close(e)
	}
}

// AwaitedAnswers returns how many bids, passes or reveals the auction's present phase lacks.
func (b *Build) AwaitedAnswers(e *Env) (n int) {
	switch {
	case b.State == Bidding && !b.BiddingDone:
		n, _ = b.unanswered(e)
	case b.State == Revealing && !b.RevealsDone:
		for i := range b.Bids {
			if !b.Bids[i].Revealed {
				n++
			}
		}
	}
	return n
}

// stopBids ends the time for bids.
func (b *Build) stopBids(e *Env) {
	b.BiddingDone = true
	if b.Rules.Has(RuleEarlyClose) {
		b.ClosedAt = e.Now
	}
}
