package transcript

import (
	"fmt"
	"slices"

	"gavel/raftfsm/build"
)

// openedPanel returns the panel's opened seats, and how many have each result.
func (j *judge) openedPanel() (opened []indexedAttempt, count map[[32]byte]int) {
	count = map[[32]byte]int{}
	for _, a := range j.attempts.panel {
		if a.opened() {
			opened = append(opened, a)
			count[a.result()]++
		}
	}
	return opened, count
}

// decide computes the verdict of a disputed build from the results that the panel of extra validators revealed
// (PROTOCOL section 8).
func (j *judge) decide(parties []indexedAttempt) {
	if j.has(build.RuleLimitsDoNotVote) {
		j.decideRepeat(parties)
		return
	}
	known := map[[32]byte]bool{}
	for _, a := range parties {
		if a.opened() {
			known[a.result()] = true
		}
	}
	opened, count := j.openedPanel()
	n := len(opened)
	if n < 3 {
		j.ending.verdict = build.Unverified
		return
	}
	for digest, c := range count { // at most one result has two thirds
		switch {
		case 3*c < 2*n:
		case !known[digest]:
			j.deliverBuilders(build.NonDeterministic)
			return
		default:
			j.slash(append(slices.Clone(parties), opened...), digest)
			j.deliver(build.Judged, digest)
			return
		}
	}
	if len(count) == n {
		j.deliverBuilders(build.NonDeterministic)
		return
	}
	j.deliverBuilders(build.EnvironmentDependent)
}

// slash marks the runs in list whose workers lose their stake, because their result differs from the argument
// `decided`. A run that hit a time or memory limit is spared. If RuleGuiltNeedsRepeat is in force, slash marks nobody,
// and only stores the decided result in j.ending.
func (j *judge) slash(list []indexedAttempt, decided [32]byte) {
	if j.has(build.RuleGuiltNeedsRepeat) { // a slash needs a repeated wrong result, and a challenge's panel builds only once
		j.ending.judged, j.ending.found = true, decided
		for _, a := range list {
			j.ending.atLimit = j.ending.atLimit || a.limited() && a.result() == decided
		}
		return
	}
	for _, a := range list {
		if a.opened() && a.result() != decided && !a.limited() {
			j.ending.slashed[a.index] = true
		}
	}
}

// checkUncommitted checks that the record has none of the steps that come after a builder's commitment.
func (j *judge) checkUncommitted() {
	b := j.b
	for _, list := range [][]indexedAttempt{j.attempts.seats, j.attempts.rechecks, j.attempts.panel} {
		j.noMore(list, "no builder committed to a result")
	}
	expect(j, "Build.Sampling", 0, b.Sampling)
	for _, purpose := range []string{build.PurposeSample, build.PurposeSeats, build.PurposeSeal} {
		if _, made := j.proofs[purpose]; made {
			j.deviate("Build.Draws", "no such draw, because no builder committed to a result", show(purpose))
		}
	}
	if _, made := j.proofs[build.PurposeBuilder]; !made || j.rated() {
		if j.namesMayBeStale() {
			j.notChecked("the drawn order of workers: it comes from an earlier draw, which the record does not keep")
		} else {
			expect(j, "Build.Names", 0, len(b.Names))
			expect(j, "Build.NextName", 0, b.NextName)
		}
	}
}

// checkUnbuilt checks the verdict of a build that nobody built.
func (j *judge) checkUnbuilt() {
	b := j.b
	j.checkUncommitted()
	j.ending.among = j.unbuiltEnds()
	if b.Verdict == build.NoBids && (len(b.Attempts) > build.MaxAttempts-build.MaxWorkers || len(b.Transfers) > build.MaxTransfers-2*build.MaxWorkers) {
		j.ending.among = append(j.ending.among, build.NoBids) // the farm gave up after too many auctions
	}
	_, auctioneer := j.proofs[build.PurposeAuctioneer]
	if b.Verdict == build.Cancelled && !auctioneer && b.VerdictAt >= b.Terms.DeadlineMillis {
		j.deviatef("Build.VerdictAt", fmt.Sprintf("a time before the deadline %d, because a queued build expires then", b.Terms.DeadlineMillis), "%d", b.VerdictAt)
	}
	if (b.Verdict == build.NoBids || b.Verdict == build.Failed && !j.drawLane()) && b.Auctioneer == ([32]byte{}) {
		j.deviate("Build.Auctioneer", "the auctioneer that closed or decided the auction", "none")
	}
	if b.Verdict == build.Expired && b.VerdictAt < b.Terms.DeadlineMillis && !j.lackedWorkers() {
		j.deviatef("Build.VerdictAt", fmt.Sprintf("the deadline %d or later", b.Terms.DeadlineMillis), "%d", b.VerdictAt)
	}
}

// maxEmptyAuctions is the number of auctions without a bid after which a build ends.
const maxEmptyAuctions = 4

// noteUnanswered adds a note if a build ended for lack of bids although no invited worker had passed. The rules allow that
// only if none of them could bid.
func (j *judge) noteUnanswered() {
	if j.has(build.RuleLateBidsAwaited) && j.b.Verdict == build.NoBids && len(j.b.Passed) == 0 {
		j.notChecked("that no invited worker was allowed to bid: nobody has bid or passed, and only an audit of the log can check why")
	}
}

// unbuiltEnds returns the verdicts that the record allows for a build that nobody built.
func (j *judge) unbuiltEnds() []build.State {
	b := j.b
	awarded := j.clearable()
	switch {
	case j.rated():
		return []build.State{build.Expired, build.Cancelled}
	case j.t.Pool.Lane == build.LaneBatch:
		if b.Allotted != ([32]byte{}) {
			return []build.State{build.Expired}
		}
		return []build.State{build.Expired, build.Cancelled}
	case j.drawLane():
		if _, drawn := j.proofs[build.PurposeBuilder]; drawn {
			return []build.State{build.Failed}
		}
		return []build.State{build.Expired, build.Cancelled}
	case len(b.Penalties) > 0:
		return []build.State{build.Failed}
	case awarded && b.Verdict == build.NoBids:
		for _, s := range j.ranking() {
			if s.score >= 0 && !b.Bids[s.index].Skipped {
				return []build.State{build.Cancelled}
			}
		}
		return []build.State{build.NoBids}
	case awarded, b.RevealsDone && j.revealed() > 0:
		return []build.State{build.Cancelled}
	case b.RevealsDone && !j.has(build.RuleLateBidsAwaited):
		return []build.State{build.NoBids}
	case len(b.Bids) > 0:
		return []build.State{build.Cancelled}
	case b.BiddingDone && b.AuctionNumber+1 >= maxEmptyAuctions:
		j.noteUnanswered()
		return []build.State{build.Cancelled, build.NoBids}
	case b.BiddingDone:
		return []build.State{build.Cancelled}
	}
	return []build.State{build.Cancelled, build.Expired}
}

// checkSettled checks the verdict, the delivered result, and the fields that must be empty after the settlement.
func (j *judge) checkSettled() {
	b, e := j.b, &j.ending
	expect(j, "Build.State", build.Settled, b.State)
	expect(j, "Build.Deadline", 0, b.Deadline)
	expect(j, "Build.ActDeadline", 0, b.ActDeadline)
	expect(j, "Build.Used", 0, len(b.Used))
	if e.unpaid != (b.Reason == build.ReasonToolsDiffer) {
		j.deviate("Build.Reason", "the reason \"machines with different tools ...\" if results differ between classes of workers, and never otherwise", show(b.Reason))
	}
	if want, ok := j.dispatched(); ok {
		expect(j, "Build.Dispatched", want, b.Dispatched)
	}
	expect(j, "Build.Panelled", e.panelled, b.Panelled)
	expect(j, "Build.PanelSeats", e.panelSeats, b.PanelSeats)
	if b.SettledOrder == 0 {
		j.deviate("Build.SettledOrder", "at least 1", "0")
	}
	if len(e.among) > 0 {
		if !slices.Contains(e.among, b.Verdict) {
			j.deviate("Build.Verdict", fmt.Sprint(e.among), b.Verdict.String())
		}
		e.verdict = b.Verdict
	}
	for i := range b.Attempts {
		expect(j, attemptField(i, "Slashed"), e.slashed[i], b.Attempts[i].Slashed)
	}
	if e.delivers && b.Verdict == build.Failed {
		j.checkUndelivered()
		return
	}
	if expect(j, "Build.Verdict", e.verdict, b.Verdict) && len(e.among) == 0 {
		j.proven("the verdict %v follows from the revealed results", b.Verdict)
	}
	expect(j, "Build.Delivers", e.delivers, b.Delivers)
	expect(j, "Build.Delivered", e.result, b.Delivered)
	if !e.delivers {
		expect(j, "Build.Uploader", 0, b.Uploader)
		for i := range b.Attempts {
			expect(j, attemptField(i, "UploadTried"), false, b.Attempts[i].UploadTried)
		}
		return
	}
	j.checkDelivered()
}

// holders returns the attempts with the delivered result, in the order in which they are asked to upload: builder, validators, panel. The first
// holder is asked last if its stdout and stderr differ from those on which the next two agree (PROTOCOL 7.10).
func (j *judge) holders() []indexedAttempt {
	var out []indexedAttempt
	add := func(a indexedAttempt) {
		if a.opened() && !j.ending.slashed[a.index] && a.result() == j.ending.result {
			out = append(out, a)
		}
	}
	if w := j.attempts.winner; w != nil {
		add(*w)
	}
	for _, list := range [][]indexedAttempt{j.attempts.seats, j.attempts.panel} {
		list = slices.Clone(list)
		slices.SortStableFunc(list, func(a, b indexedAttempt) int { return int(a.Seat) - int(b.Seat) })
		for _, a := range list {
			add(a)
		}
	}
	same := func(i, k int) bool { return slices.Equal(out[i].Opening.Annex.Streams, out[k].Opening.Annex.Streams) }
	if len(out) >= 3 && same(1, 2) && !same(0, 1) {
		out = append(out[1:], out[0])
	}
	return out
}

// checkUploadRequests checks that the workers asked to upload are exactly the first few of j.holders. It returns the holders, and how many were asked.
func (j *judge) checkUploadRequests() (holders []indexedAttempt, tried int) {
	holders = j.holders()
	asked := map[int]bool{}
	for _, a := range holders {
		if a.UploadTried {
			tried++
		}
	}
	for _, a := range holders[:tried] {
		asked[a.index] = true
	}
	for i := range j.b.Attempts {
		expect(j, attemptField(i, "UploadTried"), asked[i], j.b.Attempts[i].UploadTried)
	}
	return holders, tried
}

// checkDelivered checks that the uploader has the delivered result. No other worker's upload may be marked as stored, because the
// first stored upload settles the build.
func (j *judge) checkDelivered() {
	b := j.b
	if _, tried := j.checkUploadRequests(); tried == 0 {
		j.deviate("Build.Attempts", "an upload request to a worker that has the result", "none")
	}
	if int64(b.Uploader) >= int64(len(b.Attempts)) {
		j.deviatef("Build.Uploader", "the index of an attempt", "%d of %d", b.Uploader, len(b.Attempts))
		return
	}
	for i := range b.Attempts {
		a := indexedAttempt{&b.Attempts[i], i}
		switch holds := a.opened() && a.Round != build.RoundRecheck && a.result() == j.ending.result; {
		case i == int(b.Uploader) && !holds:
			j.deviatef("Build.Uploader", "an attempt that has the delivered result", "%d", i)
		case holds:
			expect(j, a.field("Stored"), i == int(b.Uploader), a.Stored)
		}
	}
	j.notProven("that the outputs are stored: enough coordinators confirmed it, but their signatures are only in the log")
}

// checkUndelivered checks a build that failed because no worker with the result uploaded it.
func (j *judge) checkUndelivered() {
	b := j.b
	holders, tried := j.checkUploadRequests()
	if tried < len(holders) || len(holders) == 0 {
		j.deviatef("Build.Verdict", j.ending.verdict.String(), "%v, although only %d of the %d workers with the result were asked to upload it", b.Verdict, tried, len(holders))
	} else {
		expect(j, "Build.Uploader", uint32(holders[len(holders)-1].index), b.Uploader)
	}
	for _, a := range holders {
		expect(j, a.field("Stored"), false, a.Stored)
	}
	expect(j, "Build.Delivers", false, b.Delivers)
	expect(j, "Build.Delivered", j.ending.result, b.Delivered)
	j.ending.verdict, j.ending.delivers = build.Failed, false
	j.notChecked("that no worker with the result delivered it in time")
}
