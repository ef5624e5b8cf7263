package build

import (
	"slices"
	"strings"

	"gavel/raftfsm/wire"
)

// Bidding ends as soon as every invited worker has sealed a bid or passed (RuleEarlyClose). The farm waits for busy workers
// too. Otherwise the last bidder could end the auction at a moment when a cheaper rival is busy.
// docs/spec/PROTOCOL.md, 7.2, has the reasons.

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
	for _, id := range b.Bidders() {
		switch w := e.Peek(id); {
		case b.hasBid(id), b.hasPassed(id):
		case w == nil, b.barOf(e, w) == notBarred:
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

// Under RuleBiddingWaits bids and asks are taken a little longer while fewer than two domains have answered.
// A lone bid is paid the requester's maximum, and on a loaded machine the second one is often just late.

const (
	// graceMillis is how much longer they are taken at most.
	graceMillis = 3_000
	// graceStepMillis is how often the farm looks whether it must still wait.
	graceStepMillis = 250
)

// answers counts the domains whose workers could take a build now, by whether they have answered.
type answers map[string]bool

func (a answers) add(domain string, answered bool) { a[domain] = a[domain] || answered }

// extend returns the next deadline of a time for bids that began at opened. ok is false if the time is over:
// two domains have answered, no other one could, or the grace is used up.
func (a answers) extend(e *Env, opened int64) (deadline int64, ok bool) {
	answered := 0
	for _, domain := range wire.SortedKeys(a, strings.Compare) {
		if a[domain] {
			answered++
		}
	}
	last := opened + e.Params.BiddingMillis + graceMillis
	return min(last, e.Now+graceStepMillis), answered < min(2, len(a)) && e.Now < last
}

// answers looks at the invited workers. One that has passed or become busy does not count, because it cannot win.
func (b *Build) answers(e *Env) answers {
	all := answers{}
	for _, id := range b.Bidders() {
		if w := e.Peek(id); b.free(e, id, b.Stake) && b.barOf(e, w) == notBarred && !b.hasPassed(id) {
			all.add(w.DomainIn(e.Pool), b.hasBid(id))
		}
	}
	return all
}

func (b *Build) hasBid(worker ID) bool {
	return slices.ContainsFunc(b.Bids, func(bid Bid) bool { return bid.Worker == worker })
}

// endBidding ends the time for bids, or extends it. An auction without any bid is repeated anyway, so it waits only once,
// and only while the queue is empty. Otherwise builds that nobody wants could hold the queue up ten times as long.
func (b *Build) endBidding(e *Env) {
	if b.Rules.Has(RuleBiddingWaits) && (len(b.Bids) > 0 || b.AuctionNumber == 0 && len(e.Waiting()) == 0) {
		if deadline, ok := b.answers(e).extend(e, b.OpenedAt); ok {
			b.Deadline = deadline
			return
		}
	}
	b.stopBids(e)
	b.arm(e)
}

// gather begins the last time for the asks of a batch pool's next epoch.
func (p *Epoch) gather(e *Env) {
	e.Touch()
	p.State, p.Deadline = EpochGathering, e.Now+e.Params.BiddingMillis
	if e.Rules.Has(RuleBiddingWaits) {
		p.OpenedAt = e.Now
	}
}

// gathersOn extends that time, and says whether it did. A worker that had no ask in the last epoch is not
// waited for: it has had a whole epoch to seal one.
func (p *Epoch) gathersOn(e *Env) bool {
	if !e.Rules.Has(RuleBiddingWaits) || e.Pool.Lane != LaneBatch {
		return false
	}
	all := answers{}
	for _, w := range e.Workers() {
		expected := p.Last == nil
		if !expected {
			_, expected = findAsk(p.Last.Asks, w.ID)
		}
		if sealed := p.SealedBy(w.ID); w.Idle() && !e.gone(w, ID{}) && (sealed || expected) {
			all.add(w.DomainIn(e.Pool), sealed)
		}
	}
	deadline, ok := all.extend(e, p.OpenedAt)
	if ok {
		p.Deadline = deadline
	}
	return ok
}
