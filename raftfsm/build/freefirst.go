package build

import (
	"slices"

	"gavel/raftfsm/wire"
)

// Under RuleFreeWorkerFirst no build waits for a busy worker while another one could take it.

// anyFree says that the worker of an ask with capacity left has a free slot.
func (p *Epoch) anyFree(e *Env) bool {
	for i := range p.Asks {
		if a := &p.Asks[i]; !a.Closed && a.Given < a.Capacity && e.Peek(a.Worker).Idle() {
			return true
		}
	}
	return false
}

// busyAsks counts, for a lot and a kind of build, the cheapest asks whose workers are not free. No worker becomes free
// while builds are allotted, so each is looked at once.
type busyAsks map[lotAndKind]*busyCount

type lotAndKind struct {
	lot int
	kind
}

type busyCount struct {
	seen   int // of the lot's asks, cheapest first
	passed int // of these, how many are marked
	order  []int
}

// beginFree gives a build to the cheapest ask of its lot whose worker can begin it now, and begins it. The
// cheaper asks are marked as passed over, so the clearing finds the allocation that was made.
func (p *Epoch) beginFree(e *Env, b *Build, lot int, busy busyAsks) bool {
	if others, ok := p.othersLot(e, b); ok && p.ladder(e, others).Len() > 0 {
		lot = others
	}
	key := lotAndKind{lot, kindOf(b)}
	if busy[key] == nil {
		busy[key] = &busyCount{order: p.saleOrder(e, lot)}
	}
	c, stake := busy[key], e.kindField(b).Stake
	for ; c.seen < len(c.order); c.seen++ {
		a := &p.Asks[c.order[c.seen]]
		if a.Given == a.Capacity || !b.free(e, a.Worker, stake) {
			continue
		}
		for ; c.passed < c.seen; c.passed++ {
			if cheaper := &p.Asks[c.order[c.passed]]; !cheaper.Passed && cheaper.Given < cheaper.Capacity {
				e.TouchPart(PartAsk, cheaper.Worker)
				cheaper.Passed = true
			}
		}
		p.place(e, b, lot, c.order[c.seen])
		b.appoint(e, a.Worker, a.Price)
		return true
	}
	return false
}

// saleOrder lists the asks of a lot that have capacity left, cheapest first, as indices in Asks.
func (p *Epoch) saleOrder(e *Env, lot int) []int {
	ladder := p.ladder(e, lot)
	order := make([]int, ladder.Len())
	for rank := range order {
		entry, _ := ladder.At(rank)
		order[rank], _ = findAsk(p.Asks, entry.ID)
	}
	return order
}

// The bits of an ask's last byte. Releases know only the first.
const (
	askClosed = 1 << iota
	askPassed
)

func (a *Ask) codeFlags(c *wire.Coder) {
	var flags uint8
	if a.Closed {
		flags |= askClosed
	}
	if a.Passed {
		flags |= askPassed
	}
	c.U8(&flags)
	if flags > askClosed|askPassed {
		c.Refuse("an offer (ask) has the invalid flags %#x", flags)
	} else if c.Decoding() {
		a.Closed, a.Passed = flags&askClosed != 0, flags&askPassed != 0
	}
}

// retryBusy sends a build back to the queue whose bidders have become busy. It has no pause if an eligible
// worker that has not answered is free now. One that has passed would pass again, and the auctions would follow without end.
func (b *Build) retryBusy(e *Env) {
	overtaken := slices.ContainsFunc(b.Bids, func(bid Bid) bool { w := e.Peek(bid.Worker); return bid.Skipped && w != nil && !w.Idle() })
	atOnce := b.Rules.Has(RuleFreeWorkerFirst) && overtaken &&
		slices.ContainsFunc(b.Eligible, func(c Candidate) bool { return b.free(e, c.Worker, b.Stake) && !b.answered(c.Worker) })
	b.requeue(e)
	if atOnce && b.State == Queued {
		b.NotBefore = 0
	}
}

// spills says that a holder's build goes to the auction, because its leased workers are busy and
// another worker is free. With a maximum price of 0 it waits for its own.
func (b *Build) spills(e *Env) bool {
	if !b.Rules.Has(RuleFreeWorkerFirst) || b.State != Queued || b.Terms.Reserve == 0 {
		return false
	}
	f := e.kindField(b)
	return slices.ContainsFunc(f.Eligible, func(c Candidate) bool { return b.free(e, c.Worker, f.Stake) })
}

// hasLeased says that a leased worker of the requester can still take a build that has spilled.
func (b *Build) hasLeased(e *Env) bool {
	return b.Rules.Has(RuleFreeWorkerFirst) && e.Pool.Lane == LaneLease && len(b.untried(e.ableOf(b, e.Market.serving(e)[b.Requester]))) > 0
}
