package transcript

import (
	"fmt"
	"slices"

	"gavel/internal/base/plural"
	"gavel/raftfsm/build"
)

// This file checks RuleEarlyClose (PROTOCOL 7.2) and RuleLotsOnlyIfNeeded (7.4). It follows PROTOCOL, and does not call the state machine.

// invited returns the workers of the invitation, or all eligible workers if there is none.
func (j *judge) invited() (workers [][32]byte) {
	if i := j.b.Invitation; i != nil {
		return i.Workers
	}
	for _, c := range j.b.Eligible {
		workers = append(workers, c.Worker)
	}
	return workers
}

func (j *judge) hasBid(worker [32]byte) bool {
	return slices.ContainsFunc(j.b.Bids, func(x build.Bid) bool { return x.Worker == worker })
}

// unanswered returns the invited workers that have neither bid nor passed, in the order of the invitation.
func (j *judge) unanswered() (workers [][32]byte) {
	for _, w := range j.invited() {
		if !j.hasBid(w) && !slices.Contains(j.b.Passed, w) {
			workers = append(workers, w)
		}
	}
	return workers
}

// closedByAnswer reports whether the record says that a bid or a pass ended the bidding.
func (j *judge) closedByAnswer() bool {
	b := j.b
	return j.has(build.RuleEarlyClose) && len(b.Bids)+len(b.Passed) > 0 && slices.Equal(j.unanswered(), b.Barred)
}

// biddingEnd returns the farm time at which bidding ended. The build cannot be awarded earlier.
func (j *judge) biddingEnd() int64 {
	if j.has(build.RuleEarlyClose) {
		return j.b.ClosedAt
	}
	return j.b.OpenedAt + j.t.Params.BiddingMillis
}

// checkPasses checks Build.Passed, the workers that declined to bid. Each must have been invited, must appear only once,
// and must not have bid.
func (j *judge) checkPasses() {
	invited := j.invited()
	for i, w := range j.b.Passed {
		field := fmt.Sprintf("Build.Passed[%d]", i)
		switch {
		case !slices.Contains(invited, w):
			j.deviate(field, "an invited worker", show(w))
		case slices.Contains(j.b.Passed[:i], w):
			j.deviate(field, "at most one pass from each worker", show(w))
		case j.hasBid(w):
			j.deviate(field, "a worker that has not bid", show(w))
		}
	}
}

// checkBiddingEnd checks that bidding ended either with the last invited worker's answer, or when the pool's bidding time was
// over.
func (j *judge) checkBiddingEnd() {
	if !j.has(build.RuleEarlyClose) {
		return
	}
	b := j.b
	j.checkPasses()
	limit := b.OpenedAt + j.t.Params.BiddingMillis
	if _, drawn := j.proofs[build.PurposeAuctioneer]; !drawn && (len(b.Passed) > 0 || b.BiddingDone) {
		j.deviate("Build.Draws", "the draw of an auctioneer", "none, although bidding has begun")
	}
	switch {
	case j.closedByAnswer():
		expect(j, "Build.BiddingDone", true, b.BiddingDone)
		j.between("Build.ClosedAt", b.ClosedAt, b.OpenedAt, limit+j.longestGrace()-1)
		j.proven("bidding ended with the last answer: of %s, %d bid, %d passed, and %d are recorded as barred from bidding",
			plural.Of(len(j.invited()), "invited worker", "invited workers"), len(b.Bids), len(b.Passed), len(b.Barred))
		j.checkBarred()
	case len(b.Barred) > 0:
		j.deviatef("Build.Barred", "nobody, or after a bid or a pass all invited workers that have not answered, in their order", "%d workers, and %d have not answered", len(b.Barred), len(j.unanswered()))
	case !b.BiddingDone:
		expect(j, "Build.ClosedAt", 0, b.ClosedAt)
	case b.ClosedAt < limit:
		j.deviatef("Build.ClosedAt", fmt.Sprintf("the end of the time for bids (time %d) or later, because %s not answered", limit, plural.Of(len(j.unanswered()), "invited worker has", "invited workers have")), "%d", b.ClosedAt)
	default:
		j.proven("bidding ended after its time: of %s, %d bid, %d passed, and %d did not answer",
			plural.Of(len(j.invited()), "invited worker", "invited workers"), len(b.Bids), len(b.Passed), len(j.unanswered()))
	}
	j.checkAfter("Build.VerdictAt", b.VerdictAt, "the end of bidding", b.ClosedAt)
}

// checkBarred checks Build.Barred, which lists invited workers that were not allowed to bid. The auction did not wait
// for them.
//
// Only one reason can be verified: the worker has the same operator as the coordinator that ran the last auction. Even
// that works only if the pool counts each operator as one independent party. All other workers are reported as not
// checked, because the record shows neither rented workers nor who ran earlier auctions.
func (j *judge) checkBarred() {
	b, unexplained := j.b, 0
	at := slices.IndexFunc(j.t.Coordinators, func(m build.Coordinator) bool { return m.ID == b.Auctioneer })
	known := at >= 0 && b.AuctioneerRound == 0 && j.t.Pool.Domain == build.DomainOperator
	for _, w := range b.Barred {
		if !known || j.eligible[w] != j.t.Coordinators[at].Operator {
			unexplained++
		}
	}
	if n := len(b.Barred) - unexplained; n > 0 {
		j.proven("%s to the auctioneer's operator, which may not bid", plural.Of(n, "barred worker belongs", "barred workers belong"))
	}
	if unexplained == 0 {
		return
	}
	why := "leased to another requester"
	if !known {
		why += ", or owned by the operator of the auctioneer at that time"
	}
	j.notChecked("that %s %s: bidding ended without waiting for them, and only an audit of the log can check why", plural.Of(unexplained, "invited worker was", "invited workers were"), why)
}

// needsLots reports whether the award needs a random draw by the beacon, for example to break a tie between opened
// bids.
func (j *judge) needsLots() bool {
	if !j.has(build.RuleLotsOnlyIfNeeded) || j.drawnBidCount() > 1 {
		return true
	}
	ranked := j.ranking()
	for i := 1; i < len(ranked); i++ {
		if ranked[i-1].score == ranked[i].score {
			return true
		}
	}
	return false
}

// checkAwardDraw checks the random draw that chooses among an auction's bids, as in a tie. The record must have this
// draw if the revealed bids need one, and must lack it otherwise. Build.NoLots must say that none was needed, and
// Build.Sigma must be the draw's signature.
func (j *judge) checkAwardDraw() {
	b := j.b
	p, made := j.proofs[build.PurposeAward]
	opened := b.RevealsDone && j.revealed() > 0
	expect(j, "Build.Sigma", p.Signature, b.Sigma)
	expect(j, "Build.NoLots", opened && !j.needsLots(), b.NoLots)
	switch {
	case made && !opened:
		j.deviate("Build.RevealsDone", "true and at least one opened bid (the record has a draw that is made only after bids are opened)", fmt.Sprint(b.RevealsDone))
	case made && !j.needsLots():
		j.deviate("Build.Draws", "no draw that breaks ties, because all opened bids have different scores", show(build.PurposeAward))
	case len(j.awards) > 0 && !made && j.needsLots():
		j.deviate("Build.Draws", "the draw that breaks ties between bids", "none")
	case len(j.awards) > 0:
		expect(j, "Build.RevealsDone", true, b.RevealsDone)
	}
}

// clearable reports whether the auctioneer was able to clear the auction: either the award's random draw was made, or
// no draw was needed.
func (j *judge) clearable() bool {
	_, made := j.proofs[build.PurposeAward]
	return made || j.b.NoLots
}
