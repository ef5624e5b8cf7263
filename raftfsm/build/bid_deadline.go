package build

import (
	"slices"
	"strings"

	"gavel/raftfsm/wire"
)

// Bidding ends as soon as every invited worker has sealed a bid or passed (RuleEarlyClose). The farm waits for busy workers
// too. Otherwise the last bidder could end the auction at a moment when a cheaper rival is busy.
// docs/spec/PROTOCOL.md, 7.2, has the reasons.

// TypePass is the command by which a worker declares that it will not bid in an auction. The worker signs it. It exists
// only under RuleEarlyClose.
const TypePass Type = 106

// Pass is a worker's final answer that it does not bid.
type Pass struct{ Build, Auction ID }

// Code encodes or decodes the value in its canonical form.
func (m *Pass) Code(c *wire.Coder) {
	c.Bytes32(&m.Build)
	c.Bytes32(&m.Auction)
}

// codeAnswers encodes or decodes the workers that passed or were barred from bidding, and the time at which the bidding
// ended.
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

// answered reports whether the auction no longer waits for a worker: it has bid or passed, or the bidding ended without
// it because it may not bid.
func (b *Build) answered(worker ID) bool {
	return b.hasBid(worker) || b.hasPassed(worker) || slices.Contains(b.Barred, worker)
}

// unanswered returns how many invited workers can still bid or pass. barred lists the invited workers that have not
// answered and may not bid: the workers of the auctioneer's operator, and workers that are leased to another account.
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

// AwaitedAnswers returns how many bids, passes or reveals the auction still waits for in its current phase.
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

// stopBids marks the bidding period as over.
func (b *Build) stopBids(e *Env) {
	b.BiddingDone = true
	if b.Rules.Has(RuleEarlyClose) {
		b.ClosedAt = e.Now
	}
}

// Under RuleBiddingWaits bids and asks are taken a little longer while fewer than two domains have answered.
// A lone bid is paid the highest price that is allowed, and on a loaded machine the second one is often just late.

const (
	// graceMillis is the time by which a bidding period may be extended, while too few workers have sent their bids or asks.
	graceMillis = 3_000
	// graceStepMillis is the step by which a bidding period is extended. After each step the farm checks whether it must
	// wait longer.
	graceStepMillis = 250
)

// answers records which independent parties (operators or machines) have sent a bid or a price offer. It has a key for
// each party with a worker that could take a build now.
type answers map[string]bool

func (a answers) add(domain string, answered bool) { a[domain] = a[domain] || answered }

// extend returns the new deadline for a bidding period that has too few bids so far. The argument `opened` is the farm
// time at which the period began.
//
// ok is false if the period should end instead. That is so once two independent parties have answered, or all that
// could, or the period has already been extended by `grace` milliseconds.
func (a answers) extend(e *Env, opened, grace int64) (deadline int64, ok bool) {
	answered := 0
	for _, domain := range wire.SortedKeys(a, strings.Compare) {
		if a[domain] {
			answered++
		}
	}
	last := opened + e.Params.BiddingMillis + grace
	return min(last, e.Now+graceStepMillis), answered < min(2, len(a)) && e.Now < last
}

// answersByDomain returns which parties (domains) among the invited workers have bid. It leaves out the workers that have
// passed or become busy, because they cannot win.
func (b *Build) answersByDomain(e *Env) answers {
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

// biddingGraceMillis returns by how much the auction's bidding period may be extended. While nobody has bid, the time
// doubles with each of the first quietAuctions auctions, so that workers on any line get a bid in at last. A worker that
// does not want the build passes, and so does not delay the queue.
//
// Before RuleLateBidsAwaited, only a build's first auction waits for a first bid, and only if no other build is waiting.
func (b *Build) biddingGraceMillis(e *Env) int64 {
	switch {
	case !b.Rules.Has(RuleBiddingWaits):
		return 0
	case len(b.Bids) > 0:
		return graceMillis
	case b.Rules.Has(RuleLateBidsAwaited):
		return graceMillis << min(b.AuctionNumber, quietAuctions-1)
	case b.AuctionNumber == 0 && len(e.Waiting()) == 0:
		return graceMillis
	}
	return 0
}

// endBidding ends the bidding period, or extends it if too few independent parties have bid.
func (b *Build) endBidding(e *Env) {
	if grace := b.biddingGraceMillis(e); grace > 0 {
		if deadline, ok := b.answersByDomain(e).extend(e, b.OpenedAt, grace); ok {
			b.Deadline = deadline
			return
		}
	}
	b.stopBids(e)
	b.updateActDeadline(e)
}

// startGathering starts the final period in which a batch pool accepts asks (price offers) for its next epoch.
func (p *Epoch) startGathering(e *Env) {
	e.Touch()
	p.State, p.Deadline = EpochGathering, e.Now+e.Params.BiddingMillis
	if e.Rules.Has(RuleBiddingWaits) {
		p.OpenedAt = e.Now
	}
}

// extendGathering extends the period in which a batch pool accepts asks, if too few parties have sent one, and reports
// whether it did so. It applies only under RuleBiddingWaits. It does not wait for a worker that had no ask in the last
// epoch, because that worker has had a whole epoch to send one.
func (p *Epoch) extendGathering(e *Env) bool {
	if !e.Rules.Has(RuleBiddingWaits) || e.Pool.Lane != LaneBatch {
		return false
	}
	all := answers{}
	for _, w := range e.Workers() {
		expected := p.Last == nil
		if !expected {
			_, expected = findAsk(p.Last.Asks, w.ID)
		}
		if sealed := p.SealedBy(w.ID); w.Idle() && !e.cannotServe(w, ID{}) && (sealed || expected) {
			all.add(w.DomainIn(e.Pool), sealed)
		}
	}
	deadline, ok := all.extend(e, p.OpenedAt, graceMillis)
	if ok {
		p.Deadline = deadline
	}
	return ok
}
