package transcript

import (
	"fmt"
	"slices"

	"gavel/internal/base/plural"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// ending is the outcome of the build, as recomputed from the opened results.
type ending struct {
	verdict  build.State // 0 if the record allows several verdicts, which the field `among` then lists
	among    []build.State
	delivers bool
	result   [32]byte
	slashed  map[int]bool // the indices of the slashed attempts
	// The flag `agreed` is true if the builder and all validators got the same result. The flag `judged` is true if further
	// validators settled a disagreement by choosing a result, which is then in the field `found`. The flag atLimit is true
	// if they decided that the command hits a time or memory limit.
	agreed, judged, atLimit bool
	found                   [32]byte
	passed                  int      // number of validator runs that were replaced because they hit a limit
	instead                 [32]byte // the extra validator that earns a fee, if the builder hit a limit
	// confirmed holds the results that differ from the chosen one, but that enough workers with the same hardware and
	// kernel got. Enough means more than are assumed to collude. The map is nil if no panel of extra validators chose a
	// result.
	confirmed map[[32]byte]bool
	kindFee   escrow.Credits
	// ranOut is true if no drawn worker is left to decide a dispute. The last ones were used to replace runs that hit a
	// time or memory limit.
	ranOut bool
	// displaced is true if the builder's result would have been delivered, but other machines contradict it.
	displaced bool
	// unpaid is true if the build is unverified because the workers' different installed tools may explain their different
	// results. Nobody is paid then.
	unpaid bool
	// panelled and panelSeats say whether a panel of extra validators was called, and how large it was. The record's
	// Build.Panelled and Build.PanelSeats must have these values.
	panelled   bool
	panelSeats uint32
}

// checkValidation checks the build from its builder's commitment to its verdict.
func (j *judge) checkValidation() {
	j.ending.slashed = map[int]bool{}
	j.slashMismatches()
	w := j.attempts.winner
	if w == nil {
		j.checkUnbuilt()
		return
	}
	if j.stopped() {
		j.checkCancelled()
		return
	}
	j.checkSampling()
	if j.b.Sampling == build.SampledOut {
		j.noMore(j.attempts.seats, "the build was not sampled")
		j.noMore(j.attempts.rechecks, "the build was not sampled")
		j.noMore(j.attempts.panel, "the build was not sampled")
		if !j.drawLane() {
			expect(j, "Build.Names", 0, len(j.b.Names))
			expect(j, "Build.NextName", 0, j.b.NextName)
		}
		if _, made := j.proofs[build.PurposeSeats]; made {
			j.deviate("Build.Draws", "no draw of validators, because the build was not sampled", show(build.PurposeSeats))
		}
		if w.opened() {
			j.deliver(build.Unsampled, w.result())
		} else {
			expect(j, w.field("State"), build.AttemptMismatched, w.State)
			j.ending.verdict = build.Failed
		}
		return
	}
	if !j.checkSeats() {
		j.ending.verdict = build.TooFew
		j.noMore(j.attempts.rechecks, "too few validators were found")
		j.noMore(j.attempts.panel, "too few validators were found")
		return
	}
	j.checkFirstRound()
	j.replaceContradicted()
}

func (j *judge) deliver(verdict build.State, result [32]byte) {
	j.ending.verdict, j.ending.delivers, j.ending.result, j.ending.found = verdict, true, result, result
}

// deliverBuilders sets the verdict, and delivers the builder's result without counting it as verified. It delivers nothing if the builder revealed no
// result or was slashed.
func (j *judge) deliverBuilders(verdict build.State) {
	j.ending.verdict = verdict
	if w := j.attempts.winner; w.opened() && !j.ending.slashed[w.index] {
		j.deliver(verdict, w.result())
	}
}

func (j *judge) noMore(list []indexedAttempt, why string) {
	for _, a := range list {
		j.deviate(a.field("Round"), "no such attempt ("+why+")", a.Round.String())
	}
}

// slashMismatches marks the workers that lose their stake because the result that they revealed does not match the hash
// that they had committed to. The mark goes on the worker's original run, even if the mismatch was in a repeated run,
// because a repeated run locks no stake.
func (j *judge) slashMismatches() {
	for i := range j.b.Attempts {
		m := &j.b.Attempts[i]
		if m.State != build.AttemptMismatched {
			continue
		}
		for k := range j.b.Attempts {
			a := &j.b.Attempts[k]
			if a.Worker == m.Worker && a.Round != build.RoundRecheck && a.State != build.AttemptSilent {
				j.ending.slashed[k] = true
				break
			}
		}
		j.notProven("that the result which %s revealed did not match its commitment: enough coordinators signed this, but their signatures are only in the log", j.who(m.Worker))
	}
}

// checkSampling recomputes the draw that decides whether the build is validated.
func (j *judge) checkSampling() {
	var want build.Sampling
	if j.b.Terms.SamplePPM < ppm {
		seed, made := j.seed(build.PurposeSample)
		switch {
		case !made:
			j.deviate("Build.Draws", "the sampling draw", "none")
			return
		case sampled(seed, j.b.Terms.SamplePPM), j.sampledAnyway(), j.mixesClasses() && !j.once():
			want = build.Sampled
		default:
			want = build.SampledOut
		}
	} else if _, made := j.proofs[build.PurposeSample]; made {
		j.deviate("Build.Draws", "no sampling draw, because this build is always validated", show(build.PurposeSample))
	}
	expect(j, "Build.Sampling", want, j.b.Sampling)
}

// checkSeats checks that the validators were appointed in the randomly drawn order of workers. It reports whether the
// build had enough validators when the first round of runs ended.
func (j *judge) checkSeats() bool {
	b, k := j.b, j.seatCount()
	seed, made := j.seed(build.PurposeSeats)
	if !made {
		j.deviate("Build.Draws", "the draw of the validators", "none")
		return false
	}
	w := j.attempts.winner
	others := slices.DeleteFunc(j.peers(), func(c build.Candidate) bool { return c.Domain == w.Domain })
	drawn := j.suspendedLast(j.gaveUpLast(drawPermutation(seed, others)))
	j.countOthers(drawn)
	j.expectNames(j.addedNames(drawn))
	first, last := j.firstSeats(), -1
	holders := map[uint32]indexedAttempt{} // the last holder of each seat
	for i, a := range j.attempts.seats {
		late := i >= len(j.attempts.drawnSeats())
		if late {
			last = len(b.Names) - 1
		} else {
			last = j.inOrder(a, last)
		}
		before, taken := holders[a.Seat]
		switch {
		case late && !taken && a.Seat <= k: // the seat has been empty since the draw
		case i < first && !late:
			expect(j, a.field("Seat"), uint32(i+1), a.Seat)
		case a.Seat <= k && int(a.Seat) == len(holders)+1: // a seat that was added for names that were passed over
		case !taken && j.has(build.RuleLimitedRunsSetAside) && w.limited() && int64(a.Seat) == int64(k)+1: // the extra seat for a builder that hit a limit
		case !taken || !before.gone():
			j.deviatef(a.field("Seat"), "the seat of a worker that went silent", "%d", a.Seat)
		}
		holders[a.Seat] = a
	}
	missing := max(0, int(k)-len(holders))
	empty := 0
	for _, a := range holders {
		if a.gone() {
			empty++
		}
	}
	j.ending.passed = j.checkReplacements()
	if (empty > 1 || empty == 1 && missing > 0) && !j.has(build.RuleSilentTriedAgain) {
		j.deviatef("Build.Attempts", "no other empty seat after a silent worker left one empty (the build ends as soon as one seat cannot be filled)", "%d seats left empty by silent workers, and %d seats never filled", empty, missing)
	}
	_, extra := holders[k+1] // the extra seat for a builder that hit a limit is filled after the results are opened
	setAside := slices.ContainsFunc(j.attempts.seats, func(a indexedAttempt) bool { return a.State == build.AttemptLimited })
	vacant, spare := missing+empty, int(k)-int(min(b.Terms.Validators, k))
	if setAside || extra || j.openedFirst() {
		spare = 0
	}
	full := vacant <= spare
	usedUp := j.countSeats(last+1-(len(holders)-empty), setAside || extra)
	j.ending.ranOut = full && (vacant > 0 || usedUp || j.ranOut(last))
	j.checkNextName(last, !full || j.ending.ranOut)
	for _, a := range append([]indexedAttempt{*w}, j.attempts.seats...) {
		switch {
		case a.gone() && a.index != w.index:
		case full && a.State != build.AttemptOpened && a.State != build.AttemptMismatched:
			j.deviate(a.field("State"), "the state \"opened\" or \"mismatched\"", stateName(a.State))
		case !full && a.opened() && (setAside || extra):
		case !full && a.index == w.index && j.sampledAnyway():
		case !full && a.State != build.AttemptCommitted && a.State != build.AttemptReleased:
			j.deviate(a.field("State"), "the state \"committed\" or \"released\", because results are not opened while a seat is empty", stateName(a.State))
		}
	}
	if skipped := last + 1 - len(j.attempts.seats); skipped > 0 {
		j.notChecked("that the %s offline or short of stake at their turn", plural.Of(skipped, "drawn worker that was skipped as a validator was", "drawn workers that were skipped as validators were"))
	}
	if full {
		j.proven("%s seated in the drawn order, and any silent one was replaced by the next drawn worker", plural.Of(int(k)-vacant, "validator was", "validators were"))
	}
	return full
}

// inOrder checks that the worker of run a comes after position `last` in the randomly drawn order of workers. It
// returns the worker's position, or `last` if the check fails.
func (j *judge) inOrder(a indexedAttempt, last int) int {
	here := indexInPermutation(j.b.Names, a.Attempt)
	if here <= last {
		j.deviate(a.field("Worker"), fmt.Sprintf("a worker that the draw put after place %d", last), fmt.Sprintf("%s, place %d", show(a.Worker), here))
		return last
	}
	return here
}

// checkNextName checks Build.NextName, the position of the first unused worker in the randomly drawn order of workers.
// Normally that position follows `last`, the position of the last validator. But if `exhausted` is true, the farm tried
// every worker in search of a validator, so none is unused.
func (j *judge) checkNextName(last int, exhausted bool) {
	if len(j.attempts.panel) > 0 || j.b.Panelled {
		return // j.seatPanel checks Build.NextName in this case
	}
	want := uint32(last + 1)
	if exhausted {
		want = uint32(len(j.b.Names))
	}
	expect(j, "Build.NextName", want, j.b.NextName)
}

// firstParties returns the first round's attempts in seat order, builder first. It omits validators that were silent or set aside.
func (j *judge) firstParties() []indexedAttempt {
	out := []indexedAttempt{*j.attempts.winner}
	for seat := uint32(1); seat <= j.seatCount()+1; seat++ { // seat k + 1 is the extra seat for a builder that hit a limit
		for _, a := range j.attempts.seats {
			if a.Seat == seat && !a.gone() {
				out = append(out, a)
			}
		}
	}
	return out
}

// checkFirstRound compares the results of the builder and its validators. If the results differ, it checks how the farm
// settled the dispute: first those workers repeat their runs, and then a panel of extra validators may decide.
func (j *judge) checkFirstRound() {
	parties := j.firstParties()
	equal := true
	for _, a := range parties {
		equal = equal && j.same(parties[0], a)
	}
	if equal {
		j.noMore(j.attempts.rechecks, "all results are equal")
		j.noMore(j.attempts.panel, "all results are equal")
		j.ending.agreed = true
		j.deliver(build.Agreed, parties[0].result())
		return
	}
	if j.betweenClasses(parties) || j.judgeWithoutPanel(parties) {
		return
	}
	if j.addedSeatForBuilder() {
		j.noMore(j.attempts.rechecks, "if the builder hit a limit and an extra validator was seated, a panel decides without rechecks")
		j.checkPanel(parties)
		return
	}
	if changed := j.checkRechecks(parties); changed {
		j.noMore(j.attempts.panel, "every recheck differs from its worker's first result")
		j.deliverBuilders(build.NonDeterministic)
		return
	}
	j.checkPanel(parties)
}

// checkRechecks checks the first step in a dispute: the builder and each validator that revealed a result must run the
// build again. It reports whether all of them got a different result the second time.
func (j *judge) checkRechecks(parties []indexedAttempt) bool {
	again := j.attempts.rechecks
	changed, n := true, 0
	for _, a := range parties {
		if !a.opened() {
			changed = false
			continue
		}
		if n >= len(again) {
			j.deviatef("Build.Attempts", "a recheck by each worker that revealed a result", "%d rechecks", len(again))
			return false
		}
		r := again[n]
		n++
		expect(j, r.field("Worker"), a.Worker, r.Worker)
		expect(j, r.field("Domain"), a.Domain, r.Domain)
		expect(j, r.field("Seat"), a.Seat, r.Seat)
		switch r.State {
		case build.AttemptOpened, build.AttemptMismatched, build.AttemptSilent:
		default:
			j.deviate(r.field("State"), "the state \"opened\", \"mismatched\" or \"silent\"", stateName(r.State))
		}
		changed = changed && j.differs(a, r)
	}
	for _, r := range again[n:] {
		j.deviate(r.field("Round"), "one recheck by each worker that revealed a result", "an extra recheck")
	}
	return changed
}

// checkPanel checks the panel, which is the group of extra validators that decides a dispute. Its members must be the
// next unused workers in the randomly drawn order. checkPanel then computes the verdict from their results.
func (j *judge) checkPanel(parties []indexedAttempt) {
	used := -1
	for _, a := range j.attempts.seats {
		used = max(used, indexInPermutation(j.b.Names, a.Attempt))
	}
	if j.attempts.late > 0 || j.ending.ranOut {
		used = len(j.b.Names) - 1
	}
	left := len(j.b.Names) - used - 1
	size, seated := panelSize(j.seatCount(), left), 0
	switch {
	case size >= 3:
		seated = j.seatPanel(used, size)
	case left > 0 && j.asksRemaining():
		seated = j.seatPanel(used, left)
	default:
		j.noMore(j.attempts.panel, "fewer than three independent parties are left")
	}
	switch opened, _ := j.openedPanel(); {
	case len(opened) < 3 && j.byMajority():
		j.outvote(seated)
	case seated < 3:
		j.undecided()
	default:
		j.decide(parties)
	}
}

// panelSize returns the number of extra validators that decide a dispute in a build with k validators. That is 2k+1, or
// the largest odd number up to the argument `left` if that is smaller. `left` is the number of independent parties that
// have no role in the build yet.
func panelSize(k uint32, left int) int {
	size := int(min(2*int64(k)+1, int64(left)))
	if size%2 == 0 {
		size--
	}
	return size
}

// seatPanel checks the members of a panel, the extra validators that decide a dispute. They must come after position
// `used` in the randomly drawn order of workers. It returns the number of members that may vote. A panel of one or two
// may vote only if j.asksRemaining. In a larger panel of even size, the last member has no vote.
func (j *judge) seatPanel(used, size int) int {
	seated, last, replacing := 0, used, false
	for _, a := range j.attempts.panel {
		last = j.inOrder(a, last)
		if !replacing && int64(a.Seat) == int64(seated)+1 {
			seated++
			continue
		}
		replacing = true
		if before := j.seatBefore(a); before == nil || before.State != build.AttemptSilent {
			j.deviatef(a.field("Seat"), "the next seat, or the seat of a worker that went silent", "%d", a.Seat)
		}
	}
	j.ending.panelled, j.ending.panelSeats = true, uint32(size)
	if seated > size {
		j.deviatef("Build.Attempts", fmt.Sprintf("a panel of at most %d", size), "%d seats", seated)
	}
	want := uint32(last + 1)
	if seated < size || j.unfilled() {
		want = uint32(len(j.b.Names))
	}
	expect(j, "Build.NextName", want, j.b.NextName)
	counts := seated
	switch {
	case seated < 3 && j.asksRemaining():
	case seated < 3:
		counts = 0
	case seated%2 == 0:
		counts--
	}
	if counts > 0 {
		j.ending.panelSeats = uint32(counts)
	}
	for _, a := range j.attempts.panel {
		switch a.State {
		case build.AttemptReleased:
			if int64(a.Seat) <= int64(counts) {
				j.deviate(a.field("State"), "the state \"opened\", \"mismatched\" or \"silent\"", stateName(a.State))
			}
		case build.AttemptOpened, build.AttemptMismatched, build.AttemptSilent:
			if int64(a.Seat) > int64(counts) {
				j.deviate(a.field("State"), "the state \"released\", because the panel does not need this seat", stateName(a.State))
			}
		default:
			j.deviate(a.field("State"), "the state \"opened\", \"mismatched\", \"silent\" or \"released\"", stateName(a.State))
		}
	}
	if counts > 0 {
		j.proven("a panel of %d was seated from the next workers in the drawn order", counts)
	}
	return counts
}

// seatBefore returns the previous holder of a panel's seat.
func (j *judge) seatBefore(a indexedAttempt) *indexedAttempt {
	var before *indexedAttempt
	for _, x := range j.attempts.panel {
		if x.index < a.index && x.Seat == a.Seat {
			before = &x
		}
	}
	return before
}

// unfilled reports whether one of the extra validators of a dispute stopped responding and was not replaced.
func (j *judge) unfilled() bool {
	last := map[uint32]build.AttemptState{}
	for _, a := range j.attempts.panel {
		last[a.Seat] = a.State
	}
	for _, s := range last {
		if s == build.AttemptSilent {
			return true
		}
	}
	return false
}

// undecided sets the verdict if results differ and nobody is left to decide.
func (j *judge) undecided() {
	if j.house {
		j.deliverBuilders(build.EnvironmentDependent)
		return
	}
	j.ending.verdict = build.Unverified
}
