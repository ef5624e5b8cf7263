package build

import (
	"slices"
	"strings"

	"gavel/raftfsm/wire"
)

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
	all, barred := answers{}, b.auctioneersOperator(e)
	for _, id := range b.Bidders() {
		if w := e.Peek(id); b.free(e, id, b.Stake) && w.Operator != barred && !b.hasPassed(id) {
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
