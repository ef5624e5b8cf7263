package transcript

import (
	"bytes"
	"fmt"
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// This file checks RuleEqualChance, RuleNegativePrices and RuleBiddingWaits. It follows PROTOCOL, and does not call the state machine.

// drawnBidCount returns the number of best bids among which the pool draws the builder.
func (j *judge) drawnBidCount() int {
	if !j.has(build.RuleEqualChance) {
		return 1
	}
	return max(1, int(j.t.Pool.Settings.Chance))
}

// drawnAward checks j.awards[n], one choice of a builder, in a pool that draws the builder from the highest-ranked
// bids. `left` holds the ranked bids of the workers that had not yet failed the build, and left[at] is the winning bid.
//
// drawnAward returns the bids that the farm skipped. If this builder later failed, it returns nil, because the record
// marks skipped bids only for the last builder.
func (j *judge) drawnAward(n int, left []scored, at int) (passed []scored) {
	b, w := j.b, &j.awards[n]
	if n < len(b.Penalties) {
		w.reference = b.Penalties[n].Reference
		sets := func(s scored) bool { return s.domain != left[at].domain && s.score == w.reference }
		if w.reference < 0 || w.reference > 0 && !slices.ContainsFunc(left[at+1:], sets) {
			j.deviate(fmt.Sprintf("Build.Penalties[%d].Reference", n), "0, or the score of a lower-ranked bid from another independent party", show(w.reference))
		}
		j.notChecked("that %s, which then failed the build, was rightly drawn as builder: the record does not say who was busy at that time", j.who(w.attempt.Worker))
		return nil
	}
	var best []scored // the best bid of each independent party
	for _, s := range left {
		switch {
		case s.score < 0:
		case b.Bids[s.index].Skipped:
			passed = append(passed, s)
		case !slices.ContainsFunc(best, func(o scored) bool { return o.domain == s.domain }):
			best = append(best, s)
		}
	}
	if len(best) == 0 {
		j.deviate(w.attempt.field("Worker"), "a bidder that was not skipped", show(w.attempt.Worker))
		return passed
	}
	m := max(1, min(j.drawnBidCount(), len(best)-1))
	if m < len(best) {
		w.reference = best[m].score
	}
	seed := wire.NewHasher("entrants").Var(b.Sigma[:]).U64(uint64(n)).Sum()
	lot := func(s scored) []byte {
		sum := wire.NewHasher("chance").Fixed(seed).Text(s.domain).Sum()
		return sum[:]
	}
	drawn := slices.MinFunc(best[:m], func(x, y scored) int { return bytes.Compare(lot(x), lot(y)) })
	expect(j, w.attempt.field("Worker"), drawn.worker, w.attempt.Worker)
	j.provenAward(m, w.reference)
	return passed
}

func (j *judge) leastBid() int64 {
	if j.has(build.RuleNegativePrices) {
		return -maxAmount
	}
	return 0
}

// rankingPrice returns the price at which a bid is ranked: max(bid price, -reserve price).
func (j *judge) rankingPrice(bid *build.Bid) escrow.Credits {
	return max(bid.Price, -j.b.Terms.Reserve)
}

// owedAtLimit returns the debt of the auction's winner w, as a negative amount. There is a debt only if three things
// hold: w won at a negative price, w's run hit a time or memory limit, and other workers confirmed a result. Otherwise
// owedAtLimit returns 0.
func (j *judge) owedAtLimit(w indexedAttempt, confirmed bool) escrow.Credits {
	if !j.has(build.RuleNegativePrices) || j.b.Posted || !w.limited() || !confirmed {
		return 0
	}
	return j.debt(min(0, j.fullPrice(w)))
}

// biddingGrace is how much longer bidding stays open for a second bid, in milliseconds.
const biddingGrace = 3_000

// longestGrace returns how much longer the last auction may have stayed open for a first bid: 3, 6 and 12 seconds in a
// build's first auctions, and then 24.
func (j *judge) longestGrace() int64 {
	if !j.has(build.RuleLateBidsAwaited) {
		return biddingGrace
	}
	return biddingGrace << min(j.b.AuctionNumber, maxEmptyAuctions-1)
}

// noteLoneBid adds a note to the report if only one independent party bid, and bidding closed before the grace period ended
// although an invited worker had not answered.
func (j *judge) noteLoneBid() {
	b := j.b
	if !j.has(build.RuleBiddingWaits) || len(j.awards) == 0 || slices.ContainsFunc(b.Bids, func(x build.Bid) bool { return x.Domain != b.Bids[0].Domain }) {
		return
	}
	closed := j.awards[0].attempt.AssignedAt // at the latest
	if j.has(build.RuleEarlyClose) {
		closed = b.ClosedAt
	}
	if !j.closedByAnswer() && closed < b.OpenedAt+j.t.Params.BiddingMillis+biddingGrace {
		j.notChecked("that bidding was rightly closed early: only one independent party had bid, and the record does not say whether another invited worker was free")
	}
}
