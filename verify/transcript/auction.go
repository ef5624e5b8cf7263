package transcript

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"gavel/internal/base/plural"
	"gavel/raftfsm/build"
	"gavel/raftfsm/draw"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// An award gives the build to one bidder of the last auction. If that bidder fails, another award may follow.
type award struct {
	bid       int // index of the winning bid
	attempt   indexedAttempt
	reference escrow.Credits
}

// dispatched returns the value that Build.Dispatched must have. It must be false for a challenge, in a pool with batch
// auctions, and if the price was set without an auction. In other builds it must be true once the farm has begun an
// auction or drawn a builder. ok is false if the record does not determine the value.
func (j *judge) dispatched() (want, ok bool) {
	_, auctioneer := j.proofs[build.PurposeAuctioneer]
	_, builder := j.proofs[build.PurposeBuilder]
	switch {
	case j.b.Contest != nil, j.t.Pool.Lane == build.LaneBatch, j.b.Posted:
		return false, true
	case auctioneer, builder, len(j.awards) > 0:
		return true, true
	}
	return false, false
}

// checkAllocation checks that the builder was chosen by the method that the build's pool uses, such as an auction or a
// random draw.
func (j *judge) checkAllocation() {
	b := j.b
	switch j.t.Pool.Lane {
	case build.LaneSpot, build.LaneLease:
		if b.Posted {
			j.checkLeased()
		} else {
			j.checkAuction()
		}
	case build.LaneHouse, build.LaneLottery:
		j.checkDrawnBuilder()
	case build.LaneBatch:
		j.checkBatchBuild()
	case build.LaneRate:
		j.rateAward()
	}
	if j.t.Pool.Lane != build.LaneBatch && !j.rated() {
		expect(j, "Build.Allotted", [32]byte{}, b.Allotted)
		expect(j, "Build.Epoch", 0, b.Epoch)
		expect(j, "Build.Priced", false, b.Priced)
		expect(j, "Build.Share", 0, b.Share)
		expect(j, "Build.Seal", 0, b.Seal)
	}
	switch {
	case j.t.Pool.Lane != build.LaneLottery:
		expect(j, "Build.Slot", 0, b.Slot)
	case len(j.attempts.builders) > 0 && b.Slot == 0:
		j.deviate("Build.Slot", "the number of the slot that a lottery ticket won", "0")
	}
	if b.Slot > 0 {
		j.notChecked("that a lottery ticket of the requester won slot %d: only an audit of the log can check the ticket draws", b.Slot)
	}
	if w := j.attempts.winner; w != nil {
		if domain, ok := j.eligible[w.Worker]; !ok || domain != w.Domain {
			j.deviate(w.field("Worker"), "an eligible worker", show(w.Worker))
		}
	}
}

// checkUnauctioned checks a build that had no auction: the auction's fields must be empty, and Build.Price must equal price.
func (j *judge) checkUnauctioned(price escrow.Credits) {
	b := j.b
	j.noAuctioneer()
	expect(j, "Build.Bids", 0, len(b.Bids))
	expect(j, "Build.Sigma", [48]byte{}, b.Sigma)
	expect(j, "Build.Winner", 0, b.Winner)
	expect(j, "Build.Price", price, b.Price)
	if j.t.Pool.Lane == build.LaneLease && b.AuctionNumber > 0 {
		return // an earlier auction may have set Build.Earner
	}
	expect(j, "Build.Earner", [32]byte{}, b.Earner)
}

// checkAuction recomputes the sealed auction, PROTOCOL 7.2 to 7.4.
func (j *judge) checkAuction() {
	j.checkInvitation()
	if j.has(build.RuleLeasedValidateForAll) && len(j.b.Bids) > 0 {
		j.notChecked("that no bidder was leased to another requester")
	}
	j.checkBids()
	j.checkAuctioneer()
	j.checkBiddingEnd()
	j.splitAwards()
	j.checkAwardDraw()
	j.checkClearing()
	j.noteLoneBid()
	j.checkEarner()
	if j.timed() && j.attempts.winner != nil {
		j.notProven("that the run times are true: the builder and the validators reported them, and nobody else can check them")
	}
}

// checkBids checks every bid against its sealed commitment.
func (j *judge) checkBids() {
	b := j.b
	id := wire.NewHasher("auction").Fixed(b.ID).U64(uint64(b.AuctionNumber)).Sum()
	seen := map[[32]byte]bool{}
	for i := range b.Bids {
		bid := &b.Bids[i]
		if seen[bid.Worker] {
			j.deviate(bidField(i, "Worker"), "at most one bid from each worker", show(bid.Worker))
		}
		seen[bid.Worker] = true
		if domain, ok := j.eligible[bid.Worker]; !ok {
			j.deviate(bidField(i, "Worker"), "an eligible worker", show(bid.Worker))
		} else {
			expect(j, bidField(i, "Domain"), domain, bid.Domain)
		}
		expect(j, bidField(i, "Bond"), [32]byte{}, bid.Bond)
		if !bid.Revealed {
			if j.owesForfeit(bid) {
				j.notChecked("that %s had no free stake to pay the fine for its unopened bid, and has paid the fine since", j.who(bid.Worker))
			}
			expect(j, bidField(i, "Price"), 0, bid.Price)
			expect(j, bidField(i, "Finish"), 0, bid.Finish)
			expect(j, bidField(i, "Result"), [32]byte{}, bid.Result)
			expect(j, bidField(i, "Nonce"), [32]byte{}, bid.Nonce)
			continue
		}
		j.between(bidField(i, "Price"), int64(bid.Price), j.leastBid(), maxAmount)
		if bid.Finish < 0 && !j.has(build.RuleSpeedPromised) {
			j.deviatef(bidField(i, "Finish"), "at least 0 ms", "%d", bid.Finish)
		}
		want := wire.NewHasher("bid").Fixed(j.t.Cluster).Fixed(id).Fixed(bid.Worker).I64(int64(bid.Price)).I64(bid.Finish).Fixed(bid.Result).Fixed(bid.Nonce).Sum()
		expect(j, bidField(i, "Commitment"), want, bid.Commitment)
	}
	revealed := j.revealed()
	if len(b.Bids) > 0 && revealed == len(b.Bids) {
		expect(j, "Build.RevealsDone", true, b.RevealsDone)
	}
	if b.RevealsDone || revealed > 0 {
		expect(j, "Build.BiddingDone", true, b.BiddingDone)
	}
	if len(b.Bids) == 0 {
		expect(j, "Build.RevealsDone", false, b.RevealsDone)
	}
	if revealed > 0 {
		j.proven("%d of %s opened, and each matches its sealed commitment", revealed, plural.Of(len(b.Bids), "bid was", "bids were"))
	}
}

func (j *judge) revealed() (n int) {
	for i := range j.b.Bids {
		if j.b.Bids[i].Revealed {
			n++
		}
	}
	return n
}

// checkAuctioneer checks the draw of the coordinator that runs the auction. Each coordinator is equally likely. If the
// drawn coordinator has the same operator as a bidder, the next coordinator takes its place.
//
// The check uses all bids, even those placed after the draw. That gives the same answer, because workers with the
// auctioneer's operator may not bid after the draw either.
func (j *judge) checkAuctioneer() {
	b := j.b
	seed, made := j.seed(build.PurposeAuctioneer)
	n := len(j.t.Coordinators)
	if !made {
		expect(j, "Build.AuctioneerRound", 0, b.AuctioneerRound)
	}
	if !made || b.Auctioneer == ([32]byte{}) || n == 0 {
		if b.Auctioneer != ([32]byte{}) {
			j.deviate("Build.Auctioneer", "no auctioneer, because none was drawn", show(b.Auctioneer))
		}
		if len(b.Bids) > 0 && !made {
			j.deviate("Build.Draws", "the draw of an auctioneer", "none, although there are bids")
		}
		return
	}
	first := int(draw.NewStream(seed).Below(uint64(n)))
	want := j.t.Coordinators[first].ID
	for i := range n {
		if m := &j.t.Coordinators[(first+i)%n]; !j.operatorBids(m.Operator) {
			want = m.ID
			break
		}
	}
	expect(j, "Build.Auctioneer", want, b.Auctioneer)
}

func (j *judge) operatorBids(operator string) bool {
	for i := range j.b.Bids {
		if of, ok := j.operators[j.b.Bids[i].Worker]; ok && of == operator {
			return true
		}
	}
	return false
}

// splitAwards fills j.awards with the builders' attempts that belong to the last auction. These are the last attempts: one for each entry of
// Build.Penalties (a builder that failed), plus the winner's.
func (j *judge) splitAwards() {
	builders := j.attempts.builders
	n := len(j.b.Penalties)
	if j.attempts.winner != nil {
		n++
	}
	if n > len(builders) {
		j.deviatef("Build.Penalties", fmt.Sprintf("at most %d, one for each award that failed", len(builders)), "%d", len(j.b.Penalties))
		return
	}
	earlier, current := builders[:len(builders)-n], builders[len(builders)-n:]
	if len(earlier) > 0 && j.b.AuctionNumber == 0 {
		j.deviate("Build.Penalties", "one penalty for each award that failed", fmt.Sprint(len(j.b.Penalties)))
	}
	for i, a := range current {
		if i < len(j.b.Penalties) {
			p := &j.b.Penalties[i]
			expect(j, fmt.Sprintf("Build.Penalties[%d].Worker", i), a.Worker, p.Worker)
			expect(j, fmt.Sprintf("Build.Penalties[%d].Hold", i), [32]byte{}, p.Hold)
		}
		bid := slices.IndexFunc(j.b.Bids, func(x build.Bid) bool { return x.Worker == a.Worker })
		if bid < 0 {
			j.deviate(a.field("Worker"), "a worker that bid", show(a.Worker))
			return
		}
		j.awards = append(j.awards, award{bid: bid, attempt: a})
	}
}

type scored struct {
	index  int
	domain string
	score  escrow.Credits
	tie    [32]byte
	worker [32]byte
}

// ranking returns the opened bids by highest score, then lowest H("tie" ‖ Build.Sigma ‖ operator), then lowest worker id.
func (j *judge) ranking() []scored {
	var all []scored
	for i := range j.b.Bids {
		bid := &j.b.Bids[i]
		if !bid.Revealed {
			continue
		}
		worth, _ := j.offered(bid)
		operator := wire.NewHasher("operator").Text(j.operators[bid.Worker]).Sum()
		all = append(all, scored{
			index: i, domain: bid.Domain, worker: bid.Worker, score: worth - j.rankingPrice(bid),
			tie: wire.NewHasher("tie").Var(j.b.Sigma[:]).Fixed(operator).Sum(),
		})
	}
	slices.SortFunc(all, func(a, b scored) int {
		return cmp.Or(cmp.Compare(b.score, a.score), bytes.Compare(a.tie[:], b.tie[:]), bytes.Compare(a.worker[:], b.worker[:]))
	})
	return all
}

// checkClearing recomputes who won the auction, and the reference score from which the winner's pay is computed. If a
// winner failed, the build went to another bidder, and each such award is checked in turn.
//
// A bid that ranks above the winning bid must have been skipped. The record marks skipped bids only for the last award.
// The reference score is the highest score below the winner's from another independent party, but at least 0.
func (j *judge) checkClearing() {
	b := j.b
	left := j.ranking()
	skipped, defaulted := map[int]bool{}, map[int]bool{}
	passed := 0
	for n := range j.awards {
		w := &j.awards[n]
		at := slices.IndexFunc(left, func(s scored) bool { return s.index == w.bid })
		if at < 0 {
			j.deviate(w.attempt.field("Worker"), "a worker that has an opened bid and had not failed this build before", show(w.attempt.Worker))
			return
		}
		if left[at].score < 0 {
			j.deviatef(w.attempt.field("Worker"), "a bid whose price is at most the build's value", "a score of %v", left[at].score)
		}
		over := left[:at]
		if j.drawnBidCount() > 1 {
			over = j.drawnAward(n, left, at)
		} else if next := slices.IndexFunc(left[at:], func(s scored) bool { return s.domain != left[at].domain }); next >= 0 {
			w.reference = max(0, left[at+next].score)
		}
		clear(skipped)
		for _, s := range over {
			skipped[s.index] = true
		}
		passed += len(over)
		if n < len(b.Penalties) {
			expect(j, fmt.Sprintf("Build.Penalties[%d].Reference", n), w.reference, b.Penalties[n].Reference)
			defaulted[w.bid] = true
			left = slices.Delete(left, at, at+1)
		}
	}
	if j.clearable() && j.attempts.winner == nil && b.Verdict != build.Cancelled { // no bidder could take the build, so all remaining bids were skipped
		clear(skipped)
		for _, s := range left {
			if s.score >= 0 {
				skipped[s.index] = true
				passed++
			}
		}
	}
	for i := range b.Bids {
		expect(j, bidField(i, "Skipped"), skipped[i] || j.owesForfeit(&b.Bids[i]), b.Bids[i].Skipped)
		expect(j, bidField(i, "Defaulted"), defaulted[i], b.Bids[i].Defaulted)
	}
	if passed > 0 {
		j.notChecked("that %s rightly skipped: their workers had no free slot or too little stake, or bid above the price ceiling", plural.Of(passed, "better bid was", "better bids were"))
	}
	j.winning()
}

func (j *judge) winning() {
	b := j.b
	if len(j.awards) == 0 {
		expect(j, "Build.Winner", 0, b.Winner)
		expect(j, "Build.Price", 0, b.Price)
		expect(j, "Build.Reference", 0, b.Reference)
		return
	}
	if b.Auctioneer == ([32]byte{}) {
		j.deviate("Build.Auctioneer", "the auctioneer that made the award", "none")
	}
	w := j.awards[len(j.awards)-1]
	expect(j, "Build.Winner", uint32(w.bid), b.Winner)
	expect(j, "Build.Price", j.rankingPrice(&b.Bids[w.bid]), b.Price)
	expect(j, "Build.Reference", w.reference, b.Reference)
	if promised := b.Bids[w.bid].Result; promised != ([32]byte{}) && w.attempt.committed() {
		expect(j, w.attempt.field("Commitment"), promised, w.attempt.Commitment)
	}
	if j.drawnBidCount() == 1 {
		j.provenAward(1, w.reference)
	}
}

// provenAward adds a proven fact to the report, which says how the auction's winner was chosen among the given number
// of candidates, and how its pay was computed.
func (j *judge) provenAward(candidates int, reference escrow.Credits) {
	choice, rival := "has the best score (value at its finish time minus price)", "another party"
	if candidates > 1 {
		choice = fmt.Sprintf("was drawn among the %d best scores (value at the finish time minus price) of different parties", candidates)
		rival = "a party outside that group"
	}
	if slices.ContainsFunc(j.b.Bids, func(x build.Bid) bool { return x.Revealed && (x.Skipped || x.Defaulted) }) {
		choice += ", apart from bids that were skipped or whose workers failed"
	}
	pay := "its pay is computed from the best score of " + rival
	if reference == 0 {
		pay = "its pay is computed from the build's value alone, because no bid of " + rival + " competed with a score above 0"
	}
	if j.b.Ceiling > 0 {
		pay += fmt.Sprintf(", but is at most the recorded ceiling of %v", j.b.Ceiling)
	}
	j.proven("the auction's winner %s, and %s", choice, pay)
}

// checkEarner checks which coordinator is paid for the auction. A build may have had several auctions. The fee must go
// to the coordinator that ran the first one that had a winner.
func (j *judge) checkEarner() {
	b := j.b
	builders := len(j.attempts.builders)
	switch {
	case builders == 0:
		expect(j, "Build.Earner", [32]byte{}, b.Earner)
	case builders == len(j.awards):
		expect(j, "Build.Earner", b.Auctioneer, b.Earner)
	case b.Earner == ([32]byte{}) && len(j.awards) == 0 && j.t.Pool.Lane == build.LaneLease: // the build first went to a leased worker, which failed
	case !slices.ContainsFunc(j.t.Coordinators, func(m build.Coordinator) bool { return m.ID == b.Earner }):
		j.deviate("Build.Earner", "the id of a coordinator", show(b.Earner))
	default:
		j.notChecked("that %s ran the first auction that had a winner: the record does not keep that auction", show(b.Earner)[:16])
	}
}
