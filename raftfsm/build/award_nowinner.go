package build

import (
	"slices"

	"gavel/raftfsm/escrow"
)

// An auction may end without a winner, or its winner may abandon the build. The build then returns to the queue, or ends.

// quietAuctions is the number of auctions without a bid after which a build ends. One auction is not enough, because a
// machine under load may miss the short bidding time.
const quietAuctions = 4

// noBids ends an auction in which no bid was revealed. The build returns to the queue if the answers were late, if an
// eligible worker is busy, or if nobody bid and the build has had fewer than quietAuctions auctions. Otherwise the build ends.
func (b *Build) noBids(e *Env, why string) {
	if len(b.Bids) == 0 && b.AuctionNumber+1 < quietAuctions || b.answersWereLate(e) || b.leasedWorkerCanBuild(e) {
		b.requeue(e)
		return
	}
	for i := range b.Eligible {
		if w := e.Worker(b.Eligible[i].Worker); w != nil && w.Engaged > 0 && (!b.Rules.Has(RuleLeasedValidateForAll) || w.Serves(b.Requester)) {
			b.requeue(e)
			return
		}
	}
	b.conclude(e, NoBids, why)
}

// answersWereLate reports whether an auction without a revealed bid says nothing about the build, because bids were not
// opened in time or no invited worker has answered. After a pass the auction does count. The other workers have then had
// the longest time to bid, and one silent worker must not keep a build that nobody wants alive for free.
func (b *Build) answersWereLate(e *Env) bool {
	if !b.Rules.Has(RuleLateBidsAwaited) {
		return false
	}
	awaited, _ := b.unanswered(e)
	return len(b.Bids) > 0 || len(b.Passed) == 0 && awaited > 0
}

// unawarded ends an auction without a winner. The build returns to the queue if a bidder was skipped only because it is
// busy, or if a bidder did not answer in time and may get another try.
func (b *Build) unawarded(e *Env, busy bool) {
	if busy || b.leasedWorkerCanBuild(e) || b.bidderWasSilent(e) || b.awaitsBusyNonBidder(e) {
		pricedOut := b.pricedOut(e)
		b.retryBusy(e)
		if b.State == Queued {
			b.PricedOut = pricedOut
		}
		return
	}
	for i := range b.Bids {
		b.void(e, &b.Bids[i].Bond)
	}
	if len(b.Penalties) > 0 {
		b.payPenalties(e, 0)
		b.conclude(e, Failed, "every worker that could have built it gave up")
		return
	}
	b.conclude(e, NoBids, "no bid was at or below what the build is worth")
}

// awaitsBusyNonBidder reports whether the last of the quietAuctions is repeated for a busy worker that has not bid. In
// that auction, workers bid even above the maximum price, so that the requester learns what the build would cost. Such
// bids must not end a build that would have waited without them.
func (b *Build) awaitsBusyNonBidder(e *Env) bool {
	if !b.Rules.Has(RuleDearBidsInform) || b.AuctionNumber+1 != quietAuctions || len(b.Penalties) > 0 {
		return false
	}
	return slices.ContainsFunc(b.Eligible, func(c Candidate) bool {
		w := e.Peek(c.Worker)
		return w != nil && w.Engaged > 0 && w.Serves(b.Requester) && !b.hasBid(c.Worker)
	})
}

// requeue returns the build to the queue, and removes this auction's finished transfers from the ledger. After too many
// auctions it ends the build instead, so that bidders who never honour their bids cannot delay it for ever.
func (b *Build) requeue(e *Env) {
	for i := range b.Bids {
		b.void(e, &b.Bids[i].Bond)
	}
	b.payPenalties(e, 0)
	b.Penalties = nil
	if len(b.Transfers)+2*MaxWorkers > MaxTransfers || len(b.Attempts)+MaxWorkers > MaxAttempts {
		b.conclude(e, NoBids, "too many auctions ended without a worker that keeps its promise")
		return
	}
	var held []escrow.TransferID // holds on stake that must stay, because the settlement takes fines from them
	for i := range b.Attempts {
		if hold := b.Attempts[i].Hold; hold != noHold {
			held = append(held, hold)
		}
	}
	must(e.Ledger.Retire(slices.DeleteFunc(slices.Clone(b.Used), func(id escrow.TransferID) bool { return slices.Contains(held, id) })...))
	b.Used = held
	b.State, b.Deadline = Queued, b.Terms.DeadlineMillis
	b.Dispatched, b.NotBefore = false, e.Now+e.Params.RetryMillis
	if e.Pool.Lane == LaneRate { // a rate pool dispatches a build only when a worker is free, so it needs no pause before the retry
		b.NotBefore = 0
	}
	b.AuctionNumber++
	b.Auctioneer, b.AuctioneerRound, b.ActDeadline = ID{}, 0, 0
	b.Invitation, b.Bids, b.BiddingDone, b.RevealsDone, b.Sigma = nil, nil, false, false, [48]byte{}
	b.Passed, b.Barred, b.ClosedAt, b.NoLots = nil, nil, 0, false
	b.Posted, b.Allotted, b.Epoch, b.Priced, b.Share = false, ID{}, 0, false, 0
	b.Winner, b.Price, b.Reference, b.Ceiling = 0, 0, 0, 0
	b.Draws = nil
	b.PricedOut = PricedOut{}
}

// payPenalties makes each earlier winner that abandoned the build compensate the requester for the extra cost of a new
// winner.
//
// A lower score of the runner-up means a higher second price. So the penalty is the runner-up's score when the earlier
// winner won, minus the runner-up's score now (the argument `reference`). A penalty is never negative, and never
// exceeds b.Stake.
func (b *Build) payPenalties(e *Env, reference escrow.Credits) {
	for i := range b.Penalties {
		p := &b.Penalties[i]
		if p.Hold == (escrow.TransferID{}) {
			continue
		}
		more := max(0, p.Reference-reference)
		b.post(e, &p.Hold, p.Worker, []due{{to: b.Requester, amount: min(b.Stake, more), purpose: "default"}})
	}
}

// retryBusy returns a build to the queue after an auction without a winner, because a worker may be able to take the
// build later.
//
// Under RuleFreeWorkerFirst, the next auction starts without the usual pause if two conditions hold. A bidder was
// skipped and is not idle. And an eligible worker that has not answered is free now. A worker that has passed does not
// count: it would pass again, and auctions would repeat without end.
func (b *Build) retryBusy(e *Env) {
	overtaken := slices.ContainsFunc(b.Bids, func(bid Bid) bool { w := e.Peek(bid.Worker); return bid.Skipped && w != nil && !b.canBegin(e, w) })
	atOnce := b.Rules.Has(RuleFreeWorkerFirst) && overtaken &&
		slices.ContainsFunc(b.Eligible, func(c Candidate) bool { return b.free(e, c.Worker, b.Stake) && !b.answered(c.Worker) })
	b.requeue(e)
	if atOnce && b.State == Queued {
		b.NotBefore = 0
	}
}

// leasedWorkerCanBuild reports whether one of the requester's leased workers can still take a build that overflowed into the
// auction.
func (b *Build) leasedWorkerCanBuild(e *Env) bool {
	return b.Rules.Has(RuleFreeWorkerFirst) && e.Pool.Lane == LaneLease && len(b.untried(e.eligibleAmong(b, e.Market.leasedByHolder(e)[b.Requester]))) > 0
}
