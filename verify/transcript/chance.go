package transcript

import (
	"bytes"
	"fmt"
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// This file has RuleEqualChance, RuleNegativePrices and RuleBiddingWaits. It is implemented from their text, without
// calling the state machine.

// chance returns the pool's m.
func (j *judge) chance() int {
	if !j.has(build.RuleEqualChance) {
		return 1
	}
	return max(1, int(j.t.Pool.Settings.Chance))
}

// drawnAward checks award n of a pool that draws the builder, and returns the bids that were passed over. left are the bids that
// had not defaulted, best first, and the winner's is left[at]. The record says only for the last award who was passed over.
func (j *judge) drawnAward(n int, left []scored, at int) (passed []scored) {
	b, w := j.b, &j.awards[n]
	if n < len(b.Penalties) {
		w.reference = b.Penalties[n].Reference
		sets := func(s scored) bool { return s.domain != left[at].domain && s.score == w.reference }
		if w.reference < 0 || w.reference > 0 && !slices.ContainsFunc(left[at+1:], sets) {
			j.deviate(fmt.Sprintf("Build.Penalties[%d].Reference", n), "0, or the score of a worse bid of another independent party", show(w.reference))
		}
		j.notChecked("that %s was drawn before it defaulted: the record does not say who was busy then", j.who(w.attempt.Worker))
		return nil
	}
	var best []scored // of each domain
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
		j.deviate(w.attempt.field("Worker"), "a bidder that was not passed over", show(w.attempt.Worker))
		return passed
	}
	m := max(1, min(j.chance(), len(best)-1))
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
	j.proven("the auction: the winner was drawn among the %d best scores V(finish) − price of different independent parties, and the reference is the next", m)
	return passed
}

// leastBid returns the lowest price of an opened bid.
func (j *judge) leastBid() int64 {
	if j.has(build.RuleNegativePrices) {
		return -mostAmount
	}
	return 0
}

// counted returns a bid's price, at least −R.
func (j *judge) counted(bid *build.Bid) escrow.Credits { return max(bid.Price, -j.b.Terms.Reserve) }

// owedAtLimit returns what a winner of an auction still owes whose run hit a limit, while others confirmed a result.
func (j *judge) owedAtLimit(w at, confirmed bool) escrow.Credits {
	if !j.has(build.RuleNegativePrices) || j.b.Posted || !w.limited() || !confirmed {
		return 0
	}
	return j.debt(min(0, j.fullPrice(w)))
}

// biddingGrace is how much longer bidding stays open for a second bid, in milliseconds.
const biddingGrace = 3_000

// loneBid notes an award to the only domain that bid, if the auction did not wait its whole time for another.
func (j *judge) loneBid() {
	b := j.b
	if !j.has(build.RuleBiddingWaits) || len(j.awards) == 0 || slices.ContainsFunc(b.Bids, func(x build.Bid) bool { return x.Domain != b.Bids[0].Domain }) {
		return
	}
	if j.awards[0].attempt.AssignedAt < b.OpenedAt+j.t.Params.BiddingMillis+biddingGrace {
		j.notChecked("that no other invited worker was free when bidding closed with the bids of one independent party")
	}
}
