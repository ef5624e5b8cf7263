package build

import (
	"slices"

	"gavel/raftfsm/auction"
	"gavel/raftfsm/draw"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// New calls Acceptable, and then Take if the terms are acceptable.
//
// Deprecated: use [Acceptable], and then [Take].
func New(e *Env, requester ID, operator string, request [16]byte, t *Terms, sequence uint64) (*Build, Outcome) {
	if out := Acceptable(e, requester, operator, t); out.Code != Done {
		return nil, out
	}
	b := Take(e, requester, operator, request, t, sequence)
	return b, Outcome{Subject: b.ID}
}

// Take creates a build from a submission that has passed Acceptable, and funds the build's escrow. sequence is the
// build's position among all submissions.
func Take(e *Env, requester ID, operator string, request [16]byte, t *Terms, sequence uint64) *Build {
	b := &Build{
		ID: BuildID(e.Cluster, requester, request, t), Requester: requester, Operator: operator, Request: request,
		Terms: *t, Rules: e.Rules, LeaseMillis: e.LeaseMillis, Prices: e.Prices, Profile: e.Profile, Sequence: sequence, State: Queued, SubmittedAt: e.Now, Deadline: t.DeadlineMillis,
	}
	b.lockEscrow(e)
	b.awardNamed(e)
	b.awaitWorkers(e)
	return b
}

// lockEscrow opens the build's escrow account, and moves the budget and the priority fee into it.
func (b *Build) lockEscrow(e *Env) {
	esc := EscrowID(b.ID)
	must(e.Ledger.Open(esc, escrow.Escrow, ""))
	if amount := b.Terms.Budget + b.Terms.Priority; amount > 0 {
		id := b.transfer(e, b.Requester, due{to: esc, amount: amount, purpose: "escrow"})
		must(e.Ledger.Retire(id)) // the ledger need not remember the id to refuse a repeat, because each build is created only once
	}
}

// checkTerms is the part of Acceptable that depends neither on the requester nor on workers.
func (e *Env) checkTerms(t *Terms) Outcome {
	if err := t.validateUnder(e.Rules, e.Params, e.Pool); err != nil {
		return Refuse(CodeRefused, "%v", err)
	}
	if t.DeadlineMillis <= e.Now || t.DeadlineMillis > e.Now+e.Params.MaxDeadlineMillis {
		return Refuse(CodeStale, "the deadline is %d ms away in farm time, want 1 to %d", t.DeadlineMillis-e.Now, e.Params.MaxDeadlineMillis)
	}
	if e.Pool.Lane == LaneBatch && t.DeadlineMillis < e.Now+e.Pool.Batch.EpochMillis {
		return Refuse(CodeRefused, "the deadline is %d ms ahead, but an epoch of pool %q takes %d ms: set the deadline at least one epoch ahead", t.DeadlineMillis-e.Now, e.Pool.Name, e.Pool.Batch.EpochMillis)
	}
	return Outcome{}
}

// Acceptable checks a submission. If the submission is refused, the outcome says why.
func Acceptable(e *Env, requester ID, operator string, t *Terms) Outcome {
	if out := e.checkTerms(t); out.Code != Done {
		return out
	}
	a, ok := e.Ledger.Account(requester)
	if !ok {
		return Refuse(CodeUnknownAccount, "the requester has no account")
	}
	if need := t.Budget + t.Priority; a.Available < need && e.Rules.Has(RuleFinesFollowPay) && t.ValueAtRisk > 0 && t.Budget == t.RiskBudget() {
		if _, out := e.Field(t, requester, operator, e.wholeStake); out.Code != Done { // report missing workers first: credits would not help
			return out
		}
		return Refuse(CodeFunds, "the balance of %s credits does not cover the %s that a build with a value at risk of %s may cost: lower --value-at-risk or add credits", a.Available, need, t.ValueAtRisk)
	} else if a.Available < need && e.Pool.Lane == LaneRate {
		return Refuse(CodeFunds, "the balance of %s credits does not cover the %s that a build of this size may cost: declare a smaller size or add credits", a.Available, need)
	} else if a.Available < need {
		return Refuse(CodeFunds, "the balance of %s credits does not cover the %s that this build may cost (maximum price %s, plus fees): lower --max-price or add credits", a.Available, need, t.Reserve)
	}
	out := e.servable(t, requester, operator)
	if e.patience(t, operator, out) > 0 {
		return Outcome{}
	}
	return out
}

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

// arm starts the auctioneer's deadline if a step is due and no deadline is running. If no step is due, it clears the deadline.
func (b *Build) arm(e *Env) {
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
		b.open(e)
	case ActClose:
		b.close(e)
	case ActClear:
		b.award(e)
	}
	b.arm(e)
	return Outcome{Subject: b.ID}
}

// open records the eligible workers and the required stake, and starts the bidding.
func (b *Build) open(e *Env) {
	f, out := b.field(e, b.stakeAt(e))
	if out.Code != Done {
		b.requeue(e)
		return
	}
	b.fix(&f)
	b.invite(e)
	b.State, b.OpenedAt, b.Deadline = Bidding, e.Now, e.Now+e.Params.BiddingMillis
	b.watchCrowding(e)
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
}

// appoint gives a build to a worker without an auction, at a price that the lane sets. begun is true if the worker got the
// build. If not, the build is unchanged, and able says whether a later try can succeed: able is false if the worker is not
// eligible for this build.
func (b *Build) appoint(e *Env, worker ID, price escrow.Credits) (begun, able bool) {
	f := e.kindField(b)
	if !f.ok {
		return false, true
	}
	domain, ok := f.has(worker)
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
	b.fix(&f.Field)
	b.Eligible, b.Posted, b.Price = slices.Clone(f.Eligible), true, price
	if b.OpenedAt == 0 {
		b.OpenedAt = e.Now
	}
	b.engageWinner(e, worker, domain, hold)
	return true, true
}

// takesBids says that the time for bids of an auction is running.
func (b *Build) takesBids(e *Env, auction ID) bool {
	return b.State == Bidding && !b.BiddingDone && e.Now < b.Deadline && b.Auction() == auction
}

// Bid accepts a sealed bid. Under rules older than RulesGuarded, it also locks the required stake as the bidder's bond.
func (b *Build) Bid(e *Env, worker *Worker, m *PlaceBid) Outcome {
	if !b.takesBids(e, m.Auction) {
		return Refuse(CodeWrongState, "the auction is not accepting bids now")
	}
	for i := range b.Bids {
		if b.Bids[i].Worker == worker.ID {
			if b.Bids[i].Commitment == m.Commitment {
				return Outcome{Subject: m.Auction}
			}
			return Refuse(CodeExists, "this worker has already bid")
		}
	}
	if b.hasPassed(worker.ID) {
		return Refuse(CodeExists, "this worker has passed")
	}
	domain, ok := b.eligible(worker.ID)
	if !ok {
		return Refuse(CodeNotAllowed, "this worker was not eligible when bidding opened")
	}
	if b.Rules.Has(RuleLeasedValidateForAll) && !worker.Serves(b.Requester) {
		return Refuse(CodeNotAllowed, "this worker is leased, and builds only for the lease holder")
	}
	if !b.MayBid(worker.ID) {
		return Refuse(CodeNotAllowed, "this worker may not bid: only the %d workers that were drawn for this build may", len(b.Invitation.Workers))
	}
	for i := range e.Coordinators {
		if e.Coordinators[i].ID == b.Auctioneer && e.Coordinators[i].Operator == worker.Operator {
			return Refuse(CodeNotAllowed, "the auctioneer's operator may not bid")
		}
	}
	bond, out := b.bidBond(e, worker)
	if out.Code != Done {
		return out
	}
	b.Bids = append(b.Bids, Bid{Worker: worker.ID, Domain: domain, Commitment: m.Commitment, Bond: bond})
	b.closeIfAnswered(e)
	return Outcome{Subject: m.Auction}
}

func (b *Build) close(e *Env) {
	if len(b.Bids) == 0 {
		b.noBids(e, "nobody bid")
		return
	}
	b.State, b.Deadline = Revealing, e.Now+e.Params.RevealMillis
}

// quietAuctions is the number of auctions without a bid after which a build ends. One auction is not enough, because a
// machine under load may miss the short bidding time.
const quietAuctions = 4

// noBids ends an auction without an award. The build returns to the queue if an eligible worker is busy, or if nobody
// bid and the build has had fewer than quietAuctions auctions. Otherwise the build ends.
func (b *Build) noBids(e *Env, why string) {
	if len(b.Bids) == 0 && b.AuctionNumber+1 < quietAuctions || b.hasLeased(e) {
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

// Reveal opens a sealed bid. It refuses values that do not match the commitment. The bidder loses its bond unless it
// reveals matching values before the deadline.
func (b *Build) Reveal(e *Env, worker ID, m *Reveal) Outcome {
	if b.State != Revealing || b.Auction() != m.Auction {
		return Refuse(CodeWrongState, "the auction is not in its phase for revealing bids")
	}
	var bid *Bid
	for i := range b.Bids {
		if b.Bids[i].Worker == worker {
			bid = &b.Bids[i]
		}
	}
	if bid == nil {
		return Refuse(CodeNotAllowed, "this worker has not bid")
	}
	if BidCommitment(e.Cluster, m.Auction, worker, m.Price, m.FinishMillis, m.Result, m.Nonce) != bid.Commitment {
		return Refuse(CodeNoMatch, "the revealed bid does not match the commitment")
	}
	if bid.Revealed {
		return Outcome{Subject: m.Auction}
	}
	if b.RevealsDone {
		return Refuse(CodeStale, "the deadline for revealing bids has passed")
	}
	if m.Price < b.leastBid() || m.Price > maxAmount || m.FinishMillis < b.leastFinish() {
		return Refuse(CodeMalformed, "the bid's price (%s credits) or finish time (%d ms) is out of range", m.Price, m.FinishMillis)
	}
	bid.Revealed, bid.Price, bid.Finish, bid.Result, bid.Nonce = true, m.Price, m.FinishMillis, m.Result, m.Nonce
	e.owe(worker, b.lateFine(e, e.Now-(b.Deadline-e.Params.RevealMillis)))
	for i := range b.Bids {
		if !b.Bids[i].Revealed {
			return Outcome{Subject: m.Auction}
		}
	}
	b.endReveals(e)
	return Outcome{Subject: m.Auction}
}

// endReveals ends the reveal phase. Bidders who did not reveal their bids forfeit their bonds. Next, the auction waits
// for its lots if it needs any, and then for the auctioneer.
func (b *Build) endReveals(e *Env) {
	b.RevealsDone, b.Deadline = true, 0
	opened := 0
	for i := range b.Bids {
		bid := &b.Bids[i]
		if bid.Revealed {
			opened++
			continue
		}
		b.forfeitBid(e, bid)
	}
	if opened == 0 {
		b.noBids(e, "no bid was opened in time")
		return
	}
	b.NoLots = b.Rules.Has(RuleLotsOnlyIfNeeded) && b.chance(e) == 1 && !b.tied()
	b.arm(e)
}

// standing returns the revealed bids that are still in the running: their bidders have neither defaulted nor been skipped.
func (b *Build) standing(e *Env) []auction.Bid {
	var bids []auction.Bid
	for i := range b.Bids {
		bid := &b.Bids[i]
		if !bid.Revealed || bid.Defaulted || bid.Skipped {
			continue
		}
		var operator string
		if w := e.Peek(bid.Worker); w != nil {
			operator = w.Operator
		}
		bids = append(bids, auction.Bid{
			Worker: bid.Worker, Operator: wire.NewHasher("operator").Text(operator).Sum(), Domain: bid.Domain,
			Price: b.counted(bid), FinishMillis: uint64(b.CountedFinish(bid)),
		})
	}
	return bids
}

// award clears the auction and gives the build to the winner. If the winner lacks free stake or a free slot, or its price is
// above b.Ceiling, award clears the auction again without that bid. award also collects penalties from earlier winners that
// abandoned the build. It does so only now, because a penalty depends on the new auction outcome.
func (b *Build) award(e *Env) {
	for i := range b.Bids {
		if b.Bids[i].Revealed {
			b.Bids[i].Skipped = false
		}
	}
	b.watchCrowding(e)
	busy := b.skipBeforeDraw(e)
	for {
		outcome := b.clear(e)
		winner, ok := outcome.Winner()
		if !ok {
			b.unawarded(e, busy)
			return
		}
		index := b.bidOf(winner.Worker)
		bid := &b.Bids[index]
		if w := e.Worker(bid.Worker); w == nil || !w.Idle() || !w.Serves(b.Requester) || b.changedMachine(e, w) || bid.Price > b.capped(bid.Price) {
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

// unawarded ends an auction without a winner. The build returns to the queue if a bidder was skipped only because it is
// busy, or if a bidder did not answer in time and may get another try.
func (b *Build) unawarded(e *Env, busy bool) {
	if busy || b.hasLeased(e) || b.bidderWasSilent(e) {
		b.retryBusy(e)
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

// payPenalties charges each earlier winner that abandoned the build, and pays the requester for the extra cost of a new winner. The
// penalty is the runner-up's score at the earlier award minus `reference`, the runner-up's score now. It lies between 0 and b.Stake.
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

// engageWinner records the award and assigns the build to the winner.
func (b *Build) engageWinner(e *Env, worker ID, domain string, hold escrow.TransferID) {
	b.State, b.AwardedAt, b.Deadline = Awarded, e.Now, 0
	if b.FirstAwardedAt == 0 || b.FirstAwardedAt < b.OpenedAt { // replace the time of an award from an earlier auction
		b.FirstAwardedAt = e.Now
	}
	if b.Earner == (ID{}) {
		b.Earner = b.Auctioneer
	}
	b.assign(e, RoundFirst, 0, Candidate{Domain: domain, Worker: worker}, hold)
}
