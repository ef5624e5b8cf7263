package transcript

import (
	"fmt"
	"slices"

	"gavel/internal/base/plural"
	"gavel/raftfsm/build"
)

// checkLeased checks a build that went to a worker leased by the requester.
func (j *judge) checkLeased() {
	j.checkUnauctioned(0)
	expect(j, "Build.PriorityCharge", 0, j.b.PriorityCharge)
	j.checkPosted()
	for _, purpose := range []string{build.PurposeAuctioneer, build.PurposeAward} {
		if _, made := j.proofs[purpose]; made {
			j.deviate("Build.Draws", "no draw for an auction, because the build went to a leased worker", show(purpose))
		}
	}
	j.notChecked("that the requester had leased the worker at that time: only the market's records can show this")
}

// checkPosted checks the builders of a build whose price was set without an auction. The last builder must not have
// failed. A builder that fails sends the build back to the queue, which raises Build.AuctionNumber. So if there were
// several builders, that number must be above 0.
func (j *judge) checkPosted() {
	builders := j.attempts.builders
	if j.attempts.winner == nil {
		j.deviate("Build.Posted", "false, because the build is not assigned to any worker", "true")
	}
	if len(builders) > 1 && j.b.AuctionNumber == 0 {
		j.deviatef("Build.AuctionNumber", "more than 0, because the number rises each time a builder fails", "%d, although the build had %d builders", j.b.AuctionNumber, len(builders))
	}
}

// checkDrawnBuilder checks the builder in a private or lottery pool. It must be the first idle worker in the drawn order that had not failed this build.
func (j *judge) checkDrawnBuilder() {
	b := j.b
	j.checkUnauctioned(0)
	expect(j, "Build.Posted", false, b.Posted)
	seed, made := j.seed(build.PurposeBuilder)
	builders := j.attempts.builders
	if !made {
		if b.Terms.Builder != ([32]byte{}) && b.AuctionNumber == 0 && len(builders) > 0 {
			j.namedBuilder()
		} else if j.attempts.winner != nil || b.AuctionNumber == 0 && len(builders) > 0 {
			j.deviate("Build.Draws", "the builder's draw", "none")
		}
		return
	}
	order := drawPermutation(seed, b.Eligible)
	first := 0 // index of the first builder that the last draw chose; earlier draws chose the builders before it
	if b.AuctionNumber > 0 {
		first = max(0, len(builders)-1)
		if j.attempts.winner == nil && b.NextName == 0 {
			first = len(builders) // every worker in this draw had already failed the build, so the draw chose nobody
		}
		if first > 0 {
			j.notChecked("that the %d earlier builders were rightly drawn: they may come from earlier draws, which the record does not keep", first)
		}
	}
	last := -1
	tried := map[[32]byte]bool{}
	for i, a := range builders {
		if tried[a.Worker] && !j.mayRetry(a.Worker, a.index) {
			j.deviate(a.field("Worker"), "a worker that had not failed this build before, or may be tried again", show(a.Worker))
		}
		if tried[a.Worker] && a.State != build.AttemptSilent && slices.ContainsFunc(b.Eligible, func(c build.Candidate) bool { return !tried[c.Worker] }) {
			j.deviate(a.field("Worker"), "an eligible worker that has not tried this build yet, because such a worker exists", show(a.Worker))
		}
		tried[a.Worker] = true
		if i < first {
			continue
		}
		at := indexInPermutation(order, a.Attempt)
		if at <= last {
			j.deviate(a.field("Worker"), fmt.Sprintf("a worker that comes after place %d in the drawn order", last), fmt.Sprintf("%s, place %d", show(a.Worker), at))
		}
		last = max(at, last)
	}
	if len(builders) == 0 {
		j.deviate("Build.Draws", "no draw of a builder, because the build has no builder", show(build.PurposeBuilder))
	}
	if _, redrawn := j.seed(build.PurposeSeats); !redrawn {
		j.expectNames(order)
		expect(j, "Build.NextName", uint32(last+1), b.NextName)
	}
	if skipped := last + 1 - len(builders) + first; skipped > 0 {
		j.notChecked("that the %s busy, offline or short of stake at their turn", plural.Of(skipped, "worker drawn before the builder was", "workers drawn before the builder were"))
	}
	if j.attempts.winner == nil { // the build fails only if no worker is left to try
		for _, c := range b.Eligible {
			if !tried[c.Worker] || j.mayRetry(c.Worker, len(b.Attempts)) {
				j.deviate("Build.Attempts", "an attempt by every eligible worker before the build fails", show(c.Worker)+" could still be tried")
				break
			}
		}
	}
	j.proven("the choice of the builder matches the random draw among the eligible parties")
}

// namesMayBeStale reports whether Build.Names, the drawn order of workers, may come from an earlier draw that the record does not keep.
func (j *judge) namesMayBeStale() bool {
	_, builder := j.seed(build.PurposeBuilder)
	_, seats := j.seed(build.PurposeSeats)
	return j.drawLane() && j.b.AuctionNumber > 0 && !builder && !seats
}

// checkBatchBuild checks a build in a pool that auctions many builds at once. The check is partial, because the worker
// and the price depend on the other builds and offers of that auction.
func (j *judge) checkBatchBuild() {
	b := j.b
	ask := b.Price
	j.checkUnauctioned(ask)
	if b.Allotted == ([32]byte{}) {
		expect(j, "Build.Epoch", 0, b.Epoch)
		expect(j, "Build.Price", 0, b.Price)
		expect(j, "Build.Share", 0, b.Share)
		expect(j, "Build.Priced", false, b.Priced)
		expect(j, "Build.Posted", false, b.Posted)
		if j.attempts.winner != nil {
			j.deviate("Build.Allotted", "the builder: "+show(j.attempts.winner.Worker), "nobody")
		}
		return
	}
	if b.Epoch == 0 {
		j.deviate("Build.Epoch", "the number of the epoch that assigned the build", "0")
	}
	j.between("Build.Price", int64(b.Price), 0, int64(j.t.Pool.Batch.Reserve))
	expect(j, "Build.Posted", j.attempts.winner != nil, b.Posted)
	if w := j.attempts.winner; w != nil {
		expect(j, "Build.Allotted", w.Worker, b.Allotted)
		expect(j, "Build.Priced", true, b.Priced)
		if b.Seal == 0 && !j.stopped() {
			j.deviate("Build.Seal", "the number of the batch draw that chose the validators", "0")
		}
		j.checkPosted()
	} else {
		expect(j, "Build.Seal", 0, b.Seal)
	}
	if b.Priced {
		j.between("Build.Share", int64(b.Share), int64(b.Price), int64(max(b.Price, j.t.Pool.Batch.Reserve)))
	} else {
		expect(j, "Build.Share", 0, b.Share)
	}
	j.notChecked("that the build went to the cheapest ask, and that the clearing price of %v in epoch %d is right: both depend on all asks and builds of the epoch", b.Share, b.Epoch)
}

// noteEarlierAuctions adds a note that previous auctions and draws were not checked, because the record no longer has their details.
func (j *judge) noteEarlierAuctions() {
	if n := j.b.AuctionNumber; n > 0 {
		j.notChecked("that the %s right: the record has only their transfers, not their bids", plural.Of(n, "auction or draw before the last one was", "auctions or draws before the last one were"))
	}
}

// drawLane reports whether the build's pool draws its builders at random, without bids. That is so in a private pool,
// and in a pool with execution tickets.
func (j *judge) drawLane() bool {
	return j.t.Pool.Lane == build.LaneHouse || j.t.Pool.Lane == build.LaneLottery
}
