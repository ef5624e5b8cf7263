package build

// Bids are sealed. A worker first sends only a hash of its bid, and reveals the bid after the bidding has closed. So no
// worker and no coordinator can see a price and undercut it.

// openBidding records the eligible workers and the required stake, and starts the bidding.
func (b *Build) openBidding(e *Env) {
	f, out := b.field(e, b.stakeAt(e))
	if out.Code != Done {
		b.requeue(e)
		return
	}
	b.recordField(&f)
	b.invite(e)
	b.State, b.OpenedAt, b.Deadline = Bidding, e.Now, e.Now+e.Params.BiddingMillis
	b.setCeilingIfCrowded(e)
}

// takesBids reports whether the given auction is the build's current one, and still accepts bids.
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
	domain, ok := domainAmong(b.Eligible, worker.ID)
	if !ok {
		return Refuse(CodeNotAllowed, "this worker was not eligible when bidding opened")
	}
	barred := b.barOf(e, worker)
	if barred == barredByLease {
		return Refuse(CodeNotAllowed, "this worker is leased, and builds only for the lease holder")
	}
	if !b.MayBid(worker.ID) {
		return Refuse(CodeNotAllowed, "this worker may not bid: only the %d workers that were drawn for this build may", len(b.Invitation.Workers))
	}
	if barred == barredAsAuctioneer {
		return Refuse(CodeNotAllowed, "the auctioneer's operator may not bid")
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
	e.owe(worker, b.lateFine(e, worker, e.Now-(b.Deadline-e.Params.RevealMillis)))
	for i := range b.Bids {
		if !b.Bids[i].Revealed {
			return Outcome{Subject: m.Auction}
		}
	}
	b.endReveals(e)
	return Outcome{Subject: m.Auction}
}

// endReveals ends the reveal phase. Bidders who did not reveal their bids are fined (see forfeitBid). If any bid was
// revealed, the auction then waits for a beacon signature, if it needs one for a tie or a draw, and after that for the
// auctioneer.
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
	b.NoLots = b.Rules.Has(RuleLotsOnlyIfNeeded) && b.drawnAmong(e) == 1 && !b.tied()
	b.updateActDeadline(e)
}
