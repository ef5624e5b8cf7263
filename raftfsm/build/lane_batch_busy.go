package build

import (
	"slices"

	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// Under RuleFreeWorkerFirst no build waits for a busy worker while another one could take it.

// anyFree reports whether any ask with capacity left belongs to a worker with a free slot.
func (p *Epoch) anyFree(e *Env) bool {
	for i := range p.Asks {
		if a := &p.Asks[i]; !a.Closed && a.Given < a.Capacity && e.Peek(a.Worker).Idle() {
			return true
		}
	}
	return false
}

// busyAsks remembers how many of the cheapest price offers (asks) belong to busy workers, so that they can be skipped.
// It has one count for each set of asks and each group of builds with equal requirements. No worker becomes free while
// builds are being given out, so each ask needs to be examined only once.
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

// beginFree starts a build on the cheapest worker in p.Lots[lot] that can begin it now, and reports whether there was
// one. It marks the cheaper price offers that it skipped as passed over. Prices are computed later, at the end of the
// auction round, and without these marks that computation would give the build to a cheaper offer.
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
		p.allotToAsk(e, b, lot, c.order[c.seen])
		b.appoint(e, a.Worker, a.Price)
		return true
	}
	return false
}

// saleOrder returns the indexes in p.Asks of a Lot's asks that have capacity left, cheapest first.
func (p *Epoch) saleOrder(e *Env, lot int) []int {
	ladder := p.ladder(e, lot)
	order := make([]int, ladder.Len())
	for rank := range order {
		entry, _ := ladder.At(rank)
		order[rank], _ = findAsk(p.Asks, entry.ID)
	}
	return order
}

// These are the flag bits in the last byte of an encoded ask. Releases before RulesAssured know only the first.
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

// overflowsToAuction reports whether a lease holder's build goes to the auction, because the holder's leased workers
// are busy and another worker is free. A build with a maximum price of 0 waits for a leased worker instead. So does
// every build before RuleFreeWorkerFirst.
func (b *Build) overflowsToAuction(e *Env) bool {
	if !b.Rules.Has(RuleFreeWorkerFirst) || b.State != Queued || b.Terms.Reserve == 0 {
		return false
	}
	f := e.kindField(b)
	return slices.ContainsFunc(f.Eligible, func(c Candidate) bool { return b.free(e, c.Worker, f.Stake) })
}

// Since RulesGuarded a build does not wait for ever for a cheap builder. Otherwise one decoy on the cheapest
// worker of a batch pool would stop all builds that are allotted to it. docs/spec/PROTOCOL.md, 10.3.

// overdueAt returns the farm time at which a waiting build counts as overdue: after half of the time until its
// deadline, or after ten minutes if that is sooner.
func (b *Build) overdueAt() int64 {
	return b.SubmittedAt + min((b.Terms.DeadlineMillis-b.SubmittedAt)/2, longMillis)
}

// free reports whether a worker can begin the build now: it has a free slot and room, may serve the requester, and has
// the given free stake.
func (b *Build) free(e *Env, worker ID, stake escrow.Credits) bool {
	w := e.Peek(worker)
	return w != nil && b.canBegin(e, w) && w.Serves(b.Requester) && e.FreeStake(w) >= stake
}

// allottedUntil returns the farm time until which a build waits for the worker that a batch pool is giving it to. The
// deadline in the build's terms no longer applies, because it limits only the wait for a worker to be chosen.
//
// Under RuleOverdueMoves the time is early enough to move the build to another worker. That is done at most once, and
// only if there is time for another auction round before the deadline in the terms.
func (p *Epoch) allottedUntil(e *Env, b *Build) int64 {
	epoch := e.Pool.Batch.EpochMillis
	if until := max(b.overdueAt(), p.Deadline+epoch); b.Rules.Has(RuleOverdueMoves) && e.Now < b.overdueAt() && until+epoch < b.Terms.DeadlineMillis {
		return until
	}
	return p.Deadline + e.Params.MaxDeadlineMillis
}

// takeBack returns an allotted build to the queue, because its worker has not begun it in time. It returns false, and
// changes nothing, if the build is not allotted or its deadline has passed. Before RuleOverdueMoves it always returns
// false.
func (b *Build) takeBack(e *Env) bool {
	if !b.Rules.Has(RuleOverdueMoves) || b.Allotted == (ID{}) || e.Now >= b.Terms.DeadlineMillis {
		return false
	}
	e.Market.unallot(e, b)
	b.clearAllotment(e)
	return true
}

// giveToFree gives a build that has waited too long to the cheapest worker that can begin it now, and reports whether
// it did so. It applies only under RuleOverdueMoves.
//
// The map `lots` is a cache for builds with equal requirements. It holds the index in p.Lots of the free workers' price
// offers, or −1 if there are none.
func (p *Epoch) giveToFree(e *Env, b *Build, lots map[kind]int) bool {
	if !b.Rules.Has(RuleOverdueMoves) || e.Now < b.overdueAt() {
		return false
	}
	k := kindOf(b)
	lot, ok := lots[k]
	if !ok {
		f := e.kindField(b)
		free := slices.DeleteFunc(slices.Clone(f.Eligible), func(c Candidate) bool { return !b.free(e, c.Worker, f.Stake) })
		if lot, ok = p.findOrAddLot(e, free); !ok {
			lot = -1
		}
		lots[k] = lot
	}
	return lot >= 0 && p.allotToCheapest(e, b, lot)
}
