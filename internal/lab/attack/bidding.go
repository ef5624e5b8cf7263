package attack

import (
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// Values of the arguments by which a worker answers an auction.
const (
	answerBid  = 0 // Bid, answer: as an honest worker answers
	answerPass = 1 // … or a pass; under older rules that is silence
	answerNone = 2 // … or silence

	whenOnce  = 0 // Bid and Reveal, when: as soon as it may
	whenLast  = 1 // … or a time step after all honest workers
	whenLimit = 2 // … or in the last millisecond that costs nothing
	whenBusy  = 3 // … or as soon as the cheapest honest worker has no free slot, and else at the limit
	whenFree  = 4 // … or as soon as it has one, and else at the limit
	whenSoon  = 5 // … or as soon as it has no free slot, and else a time step after all honest workers
)

// moment is the argument that says when a worker seals or opens its bid.
var moment = choice("when", whenOnce, "once", "last", "limit", "busy", "free", "soon")

const (
	// slowMillis is how long a slow worker takes to answer an auction.
	slowMillis = 250
	// freeRevealMillis is how long a bidder can keep its bid sealed without a fine (PROTOCOL.md, 7.3).
	freeRevealMillis = 2_000
)

// rivalIsBusy reports whether the cheapest honest worker has no free slot, or is absent or draining. Anybody can read
// that from the farm's state.
func (p *play) rivalIsBusy() bool {
	k, _ := p.state.Worker(p.workers[p.rivals[0]].id)
	return !k.Idle()
}

// reached reports whether the farm time `at` has come. If it has not, reached schedules the play to wake up at that
// time.
func (p *play) reached(at int64) bool {
	if at > p.state.Now() && (p.wake == 0 || at < p.wake) {
		p.wake = at
	}
	return at <= p.state.Now()
}

// momentHasCome reports whether a worker with the timing rule `when` acts now. others is the time at which the last honest
// worker acts, and limit is the latest time without a penalty.
func (p *play) momentHasCome(when, others, limit int64) bool {
	switch when {
	case whenLast:
		return p.reached(min(limit, others+timeStep))
	case whenLimit:
		return p.reached(limit)
	case whenSoon:
		return p.rivalIsBusy() || p.momentHasCome(whenLast, others, limit)
	case whenBusy, whenFree:
		return p.rivalIsBusy() == (when == whenBusy) || p.reached(limit)
	}
	return true
}

// answersNow says whether a worker answers an auction at this moment.
func (p *play) answersNow(worker int, b *build.Build) bool {
	others := b.OpenedAt
	if p.settings.arg("rush") == rushSlow {
		others += slowMillis
		if worker == p.rivals[0] {
			return p.reached(others)
		}
	}
	return p.momentHasCome(p.orders[worker].bidsAt, others, b.OpenedAt+p.genesis.Params.BiddingMillis-1)
}

// bid sends the bid or pass of every invited worker whose time to answer has come. Honest workers decide as package
// worker does.
func (p *play) bid(b *build.Build, j *job) {
	auction := b.Auction()
	for i := range p.workers {
		w, o := &p.workers[i], &p.orders[i]
		if j.sealed[i] == b.AuctionNumber+1 || !b.MayBid(w.id) || !p.answersNow(i, b) {
			continue
		}
		j.sealed[i] = b.AuctionNumber + 1
		k, _ := p.state.Worker(w.id)
		a, _ := p.state.Ledger().Account(w.id)
		price := p.price(i, &b.Terms)
		if o.bidsAt == whenBusy && !p.rivalIsBusy() { // the surcharge was for the moment that did not come
			price = max(0, price-o.more)
		}
		if p.pool.PaysByTime() { // the bid is the price of the declared size at the worker's rate
			price = p.pool.Rate.Cost(p.askFor(i, price), b.Terms.Size, b.Terms.Size.Millis)
		}
		full := k.Engaged >= k.Slots && !b.Rules.Has(build.RuleEarlyClose) // where an auction can close early, a full worker bids
		declines := w.ours && j.abstain || o.answer == answerPass || k.Absent || k.Draining || full
		switch {
		case o.answer == answerNone, !w.ours && !k.Serves(b.Requester): // the farm asks no leased worker
		case declines, !w.ours && (b.Bond() > a.Stake || price > b.Terms.Reserve): // the coalition leaves it to the farm to refuse a bid
			if b.Rules.Has(build.RuleEarlyClose) {
				p.command(w.id, build.TypePass, &build.Pass{Build: b.ID, Auction: auction}, nil)
			}
		default:
			j.prices[i] = price
			p.command(w.id, build.TypeBid, &build.PlaceBid{Build: b.ID, Auction: auction,
				Commitment: build.BidCommitment(p.cluster, auction, w.id, price, p.millis, build.ID{}, build.ID{})}, nil)
		}
	}
}

// price returns what a worker asks for one run of a build with the terms t.
//
// An honest worker bids its full cost of winning. That is the cost of the run, plus the expected profit as a validator
// that it gives up, minus the extra pay for locking its stake. If honest workers bid only the cost of the run,
// colluders would seem to gain merely by calculating better. Where the builder's rate pays for the validations that it
// gives up, an honest worker adds nothing for them. Its bid for a build without a value at risk is then its true rate.
func (p *play) price(worker int, t *build.Terms) escrow.Credits {
	o, cost := &p.orders[worker], p.workers[worker].cost
	if o.work == offerHighRate && p.Lane == build.LaneRate {
		return 2 * p.fee
	}
	if o.price != CostPrice {
		return max(0, o.price+o.more)
	}
	var rent escrow.Credits
	if p.Rules.Has(build.RuleSupplements) {
		rent = t.ValueAtRisk / 1_000
	}
	if p.pool.PaysByTime() && p.Rules.Has(build.RuleForgoneSeatsPaid) {
		return max(0, cost-rent+o.more)
	}
	forgone := (p.validatorPay(t) + rent - cost) * escrow.Credits(t.Validators) / escrow.Credits(p.Workers-1)
	return max(0, cost+forgone*escrow.Credits(t.SamplePPM)/1_000_000-rent+o.more)
}

// reveal opens sealed bids. The last bid that is opened sets the moment of the award.
func (p *play) reveal(b *build.Build, j *job) {
	began := b.Deadline - p.genesis.Params.RevealMillis
	for k := range b.Bids {
		i := p.byID[b.Bids[k].Worker]
		if b.Bids[k].Revealed || j.revealed[i] == b.AuctionNumber+1 {
			continue
		}
		if o := &p.orders[i]; !j.ours && !(o.reveals && p.momentHasCome(o.revealsAt, began, began+freeRevealMillis)) {
			continue
		}
		j.revealed[i] = b.AuctionNumber + 1
		p.command(b.Bids[k].Worker, build.TypeReveal, &build.Reveal{Build: b.ID, Auction: b.Auction(), Price: j.prices[i], FinishMillis: p.millis}, nil)
	}
}
