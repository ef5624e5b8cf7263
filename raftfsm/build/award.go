package build

import (
	"slices"

	"gavel/raftfsm/draw"
	"gavel/raftfsm/escrow"
)

// The award gives a build to its builder. In an auction, ../auction/vickrey.go decides the winner and the second price, and
// award applies that outcome. A private pool and a lottery draw the builder, and other lanes appoint it.

// award clears the auction and gives the build to the winner. If the winner lacks free stake, a free slot or room, or
// its price is above b.Ceiling, award clears the auction again without that bid. award also collects penalties from earlier
// winners that abandoned the build. It cannot do so earlier, because a penalty depends on the new auction outcome.
func (b *Build) award(e *Env) {
	for i := range b.Bids {
		if b.Bids[i].Revealed {
			b.Bids[i].Skipped = false
		}
	}
	b.setCeilingIfCrowded(e)
	busy := b.skipBeforeDraw(e)
	for {
		outcome := b.clearAuction(e)
		winner, ok := outcome.Winner()
		if !ok {
			b.unawarded(e, busy)
			return
		}
		index := b.bidOf(winner.Worker)
		bid := &b.Bids[index]
		if w := e.Worker(bid.Worker); w == nil || !b.canBegin(e, w) || !w.Serves(b.Requester) || b.changedMachine(e, w) || bid.Price > b.capped(bid.Price) {
			bid.Skipped, busy = true, busy || w != nil && !w.Absent
			continue
		}
		if bid.Bond == (escrow.TransferID{}) {
			if bid.Bond, ok = b.hold(e, bid.Worker, uint64(b.AuctionNumber)<<32|uint64(len(b.Penalties))+1<<48, "bond"); !ok {
				bid.Skipped, busy = true, busy || b.Rules.Has(RuleBidHoldsNothing)
				continue
			}
		}
		b.Winner, b.Price, b.Reference = uint32(index), winner.Price, outcome.Reference
		b.payPenalties(e, outcome.Reference)
		e.quote(QuoteBestBid, winner.Price, 1)
		b.engageWinner(e, bid.Worker, bid.Domain, bid.Bond)
		for i := range b.Bids {
			if i != index {
				b.void(e, &b.Bids[i].Bond)
			}
		}
		bid.Bond = escrow.TransferID{} // the bond now belongs to the attempt, not to the bid
		return
	}
}

func (b *Build) bidOf(worker ID) int {
	for i := range b.Bids {
		if b.Bids[i].Worker == worker {
			return i
		}
	}
	panic("build: broken invariant: the winner has not bid")
}

// engageWinner records the award and assigns the build to the winner.
func (b *Build) engageWinner(e *Env, worker ID, domain string, hold escrow.TransferID) {
	b.State, b.AwardedAt, b.Deadline = Awarded, e.Now, 0
	b.PricedOut = PricedOut{}
	if b.FirstAwardedAt == 0 || b.FirstAwardedAt < b.OpenedAt { // replace the time of an award from an earlier auction
		b.FirstAwardedAt = e.Now
	}
	if b.Earner == (ID{}) {
		b.Earner = b.Auctioneer
	}
	b.assign(e, RoundFirst, 0, Candidate{Domain: domain, Worker: worker}, hold)
}

// appoint gives a build to a worker without an auction, at a price that the pool's lane sets. begun is true if the
// worker got the build. Otherwise the build is unchanged, and able reports whether a later try can succeed. able is
// false if the worker is not eligible for this build.
func (b *Build) appoint(e *Env, worker ID, price escrow.Credits) (begun, able bool) {
	f := e.kindField(b)
	if !f.ok {
		return false, true
	}
	domain, ok := domainAmong(f.Eligible, worker)
	if !ok {
		return false, false
	}
	before := b.Stake
	b.Stake = f.Stake
	hold, ok := b.hold(e, worker, uint64(len(b.Attempts))<<32|uint64(b.AuctionNumber), "builder")
	if !ok {
		b.Stake = before
		return false, true
	}
	b.recordField(&f.Field)
	b.Eligible, b.Posted, b.Price = slices.Clone(f.Eligible), true, price
	if b.OpenedAt == 0 {
		b.OpenedAt = e.Now
	}
	b.engageWinner(e, worker, domain, hold)
	return true, true
}

// drawBuilder chooses the builder of a build in a private or lottery pool. It shuffles the independent parties
// (domains), and draws one eligible worker from each. The first idle worker in that order gets the build.
func (b *Build) drawBuilder(e *Env, seed [32]byte) {
	f, out := b.field(e, b.stakeAt(e))
	if out.Code != Done {
		b.requeue(e)
		return
	}
	b.shortlist(e, &f, seed)
	b.recordField(&f)
	if b.OpenedAt == 0 {
		b.OpenedAt = e.Now
	}
	b.noteSuspended(e)
	b.Names, b.NextName = draw.Domains(seed, b.Eligible), 0
	b.awardToNextDrawn(e)
}

// awardToNextDrawn awards the build to the next idle worker in the drawn order, skipping the workers that are excluded
// after an earlier attempt. If there is none, the build waits for another draw. It fails instead if every worker is
// excluded. A suspended worker builds only if no other worker is left.
func (b *Build) awardToNextDrawn(e *Env) {
	tried := b.leftOutBuilders()
	fresh, trusted := false, false
	for _, c := range b.Eligible {
		fresh = fresh || !tried[c.Worker]
		trusted = trusted || !tried[c.Worker] && !b.wasSuspended(c)
	}
	if !fresh && !b.hasUnlistedBuilder(e) {
		b.conclude(e, Failed, "every machine that could have built it gave up")
		return
	}
	large := b.awaitsLargeMachine(e, b.Eligible)
	for b.NextName < uint32(len(b.Names)) {
		c := b.Names[b.NextName]
		b.NextName++
		w := e.Worker(c.Worker)
		if w == nil || !b.canBegin(e, w) || !w.Serves(b.Requester) || b.changedMachine(e, w) || tried[c.Worker] || trusted && b.wasSuspended(c) {
			continue
		}
		if large && !b.holdsNeed(e, w.ID) {
			continue
		}
		if hold, ok := b.hold(e, c.Worker, uint64(len(b.Attempts)), "builder"); ok {
			b.engageWinner(e, c.Worker, c.Domain, hold)
			return
		}
	}
	b.requeue(e)
}

// awardNamed gives a new build to the worker that its terms name as builder. That worker has already run the build's
// actions to give direct answers, so it needs no free slot. If the worker is not eligible or is suspended, the build
// stays in the queue.
func (b *Build) awardNamed(e *Env) {
	worker := b.Terms.Builder
	if worker == (ID{}) || e.suspended(worker) {
		return
	}
	f, out := b.field(e, b.stakeAt(e))
	domain, eligible := domainAmong(f.Eligible, worker)
	if out.Code != Done || !eligible {
		return
	}
	b.recordField(&f)
	b.OpenedAt = e.Now
	b.noteSuspended(e)
	b.engageWinner(e, worker, domain, noHold)
}
