package transcript

import (
	"fmt"
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// ending is the end of the build that follows from the openings by the rules.
type ending struct {
	verdict  build.State // 0 if the record allows several, which are in among
	among    []build.State
	delivers bool
	result   [32]byte
	slashed  map[int]bool // attempts, by index
	// agreed: all results of the first round are equal. judged: a panel decided for found.
	// atLimit: that decision is that the command runs into a limit.
	agreed, judged, atLimit bool
	found                   [32]byte
	passed                  int            // runs of validators that were set aside, because they hit a limit
	instead                 escrow.Credits // the fee of the validator that made up for the builder
	// confirmed are the odd results that a kind of machine confirms; nil if no panel judged a result.
	confirmed map[[32]byte]bool
	kindFee   escrow.Credits
	// ranOut: nobody was there to take the seat of a run that hit a limit, so no name is left for a panel.
	ranOut bool
	// displaced: the builder's result was to be delivered, and is contradicted.
	displaced bool
	// unpaid: results differ between classes of tools.
	unpaid bool
	// panelSeats and panelled are the required fields of a panel.
	panelled   bool
	panelSeats uint32
}

// validation checks the build from its builder's commitment to its verdict.
func (j *judge) validation() {
	j.ending.slashed = map[int]bool{}
	j.mismatches()
	w := j.attempts.winner
	if w == nil {
		j.unbuilt()
		return
	}
	if j.stopped() {
		j.cancelled()
		return
	}
	j.sampling()
	if j.b.Sampling == build.SampledOut {
		j.noMore(j.attempts.seats, "the build was not sampled")
		j.noMore(j.attempts.rechecks, "the build was not sampled")
		j.noMore(j.attempts.panel, "the build was not sampled")
		if !j.drawLane() {
			expect(j, "Build.Names", 0, len(j.b.Names))
			expect(j, "Build.NextName", 0, j.b.NextName)
		}
		if _, made := j.proofs[build.PurposeSeats]; made {
			j.deviate("Build.Draws", "no draw of seats: the build was not sampled", show(build.PurposeSeats))
		}
		if w.opened() {
			j.deliver(build.Unsampled, w.result())
		} else {
			expect(j, w.field("State"), build.AttemptMismatched, w.State)
			j.ending.verdict = build.Failed
		}
		return
	}
	if !j.seats() {
		j.ending.verdict = build.TooFew
		j.noMore(j.attempts.rechecks, "too few were drawn")
		j.noMore(j.attempts.panel, "too few were drawn")
		return
	}
	j.firstRound()
	j.uncontradicted()
}

func (j *judge) deliver(verdict build.State, result [32]byte) {
	j.ending.verdict, j.ending.delivers, j.ending.result, j.ending.found = verdict, true, result, result
}

// deliverBuilders sets the delivered result for verdicts that confirm none: the builder's own, if
// it opened one and was not slashed.
func (j *judge) deliverBuilders(verdict build.State) {
	j.ending.verdict = verdict
	if w := j.attempts.winner; w.opened() && !j.ending.slashed[w.index] {
		j.deliver(verdict, w.result())
	}
}

func (j *judge) noMore(list []at, why string) {
	for _, a := range list {
		j.deviate(a.field("Round"), "no such attempt: "+why, a.Round.String())
	}
}

// mismatches slashes workers whose opening does not match the commitment. The amount was held for
// the worker's seat in the first round or the panel, whichever attempt it was.
func (j *judge) mismatches() {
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
		j.notProven("that the opening lodged by %s did not match its commitment: enough coordinators signed this, and the log has their signatures", j.who(m.Worker))
	}
}

// sampling recomputes the draw that decides whether the build is validated.
func (j *judge) sampling() {
	var want build.Sampling
	if j.b.Terms.SamplePPM < ppm {
		seed, made := j.seed(build.PurposeSample)
		switch {
		case !made:
			j.deviate("Build.Draws", "the draw of the sampling", "none")
			return
		case sampled(seed, j.b.Terms.SamplePPM), j.sampledAnyway(), j.across() && !j.once():
			want = build.Sampled
		default:
			want = build.SampledOut
		}
	} else if _, made := j.proofs[build.PurposeSample]; made {
		j.deviate("Build.Draws", "no draw of a sampling, because every build is validated", show(build.PurposeSample))
	}
	expect(j, "Build.Sampling", want, j.b.Sampling)
}

// seats checks the validators against the permutation. It reports whether all seats were filled
// until the end.
func (j *judge) seats() bool {
	b, k := j.b, j.b.Terms.Validators
	seed, made := j.seed(build.PurposeSeats)
	if !made {
		j.deviate("Build.Draws", "the draw of seats", "none")
		return false
	}
	w := j.attempts.winner
	others := slices.DeleteFunc(j.peers(), func(c build.Candidate) bool { return c.Domain == w.Domain })
	j.expectNames(j.addedNames(j.suspendedLast(names(seed, others))))
	last := -1
	holders := map[uint32]at{} // the last holder of each seat
	for i, a := range j.attempts.seats {
		late := i >= len(j.attempts.drawnSeats())
		if late {
			last = len(b.Names) - 1
		} else {
			last = j.inOrder(a, last)
		}
		before, taken := holders[a.Seat]
		switch {
		case late && !taken && a.Seat <= k: // it has been empty since the draw
		case i < int(k) && !late:
			expect(j, a.field("Seat"), uint32(i+1), a.Seat)
		case !taken && j.has(build.RuleLimitedRunsSetAside) && w.limited() && int64(a.Seat) == int64(k)+1: // it makes up for the builder
		case !taken || !before.gone():
			j.deviatef(a.field("Seat"), "a seat that fell silent", "%d", a.Seat)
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
	j.ending.passed = j.passes()
	if (empty > 1 || empty == 1 && missing > 0) && !j.has(build.RuleSilentTriedAgain) {
		j.deviatef("Build.Attempts", "that the build ends as soon as one seat cannot be filled", "%d seats fell silent and were not filled, %d never were", empty, missing)
	}
	full := missing == 0 && empty == 0
	_, extra := holders[k+1] // the seat that makes up for a builder is given after the openings
	setAside := slices.ContainsFunc(j.attempts.seats, func(a at) bool { return a.State == build.AttemptLimited })
	j.ending.ranOut = full && j.ranOut(last)
	j.nextName(last, !full || j.ending.ranOut)
	for _, a := range append([]at{*w}, j.attempts.seats...) {
		switch {
		case a.gone() && a.index != w.index:
		case full && a.State != build.AttemptOpened && a.State != build.AttemptMismatched:
			j.deviate(a.field("State"), "opened, or found not to match its commitment", stateName(a.State))
		case !full && a.opened() && (setAside || extra):
		case !full && a.index == w.index && j.sampledAnyway():
		case !full && a.State != build.AttemptCommitted && a.State != build.AttemptReleased:
			j.deviate(a.field("State"), "committed or released, but not opened: seats were missing", stateName(a.State))
		}
	}
	if skipped := last + 1 - len(j.attempts.seats); skipped > 0 {
		j.notChecked("that %d names before the last seat's were away or without stake at their turn", skipped)
	}
	if full {
		j.proven("%d validators hold the seats of the permutation in its order, silent ones replaced by the next names", k)
	}
	return full
}

// inOrder checks that an attempt's worker has a later place in the permutation than the one
// before.
func (j *judge) inOrder(a at, last int) int {
	here := place(j.b.Names, a.Attempt)
	if here <= last {
		j.deviate(a.field("Worker"), fmt.Sprintf("a name of the permutation after place %d", last), fmt.Sprintf("%s, place %d", show(a.Worker), here))
		return last
	}
	return here
}

// nextName checks the index of the first unused name: after the last used one, or the end of the
// permutation if a seat could not be filled.
func (j *judge) nextName(last int, exhausted bool) {
	if len(j.attempts.panel) > 0 || j.b.Panelled {
		return // the panel used the next names
	}
	want := uint32(last + 1)
	if exhausted {
		want = uint32(len(j.b.Names))
	}
	expect(j, "Build.NextName", want, j.b.NextName)
}

// firstParties returns builder and validators in the order of their seats.
func (j *judge) firstParties() []at {
	out := []at{*j.attempts.winner}
	for seat := uint32(1); seat <= j.b.Terms.Validators+1; seat++ { // the last one makes up for the builder
		for _, a := range j.attempts.seats {
			if a.Seat == seat && !a.gone() {
				out = append(out, a)
			}
		}
	}
	return out
}

// firstRound compares the results of the first round. If they differ, everybody must build again.
func (j *judge) firstRound() {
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
	if j.betweenClasses(parties) || j.spared(parties) {
		return
	}
	if j.madeUp() {
		j.noMore(j.attempts.rechecks, "a panel decides about runs that hit a limit")
		j.panel(parties)
		return
	}
	if changed := j.recheck(parties); changed {
		j.noMore(j.attempts.panel, "every recheck differs from its author's first result")
		j.deliverBuilders(build.NonDeterministic)
		return
	}
	j.panel(parties)
}

// recheck reports whether every party's second result differs from its first.
func (j *judge) recheck(parties []at) bool {
	again := j.attempts.rechecks
	changed, n := true, 0
	for _, a := range parties {
		if !a.opened() {
			changed = false
			continue
		}
		if n >= len(again) {
			j.deviatef("Build.Attempts", "a recheck by each worker that opened", "%d rechecks", len(again))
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
			j.deviate(r.field("State"), "opened, found not to match its commitment, or silent", stateName(r.State))
		}
		changed = changed && j.differs(a, r)
	}
	for _, r := range again[n:] {
		j.deviate(r.field("Round"), "one recheck by each that opened", "one more")
	}
	return changed
}

// panel checks the panel, which has the next domains of the permutation, and decides by its
// openings.
func (j *judge) panel(parties []at) {
	used := -1
	for _, a := range j.attempts.seats {
		used = max(used, place(j.b.Names, a.Attempt))
	}
	if j.attempts.late > 0 || j.ending.ranOut {
		used = len(j.b.Names) - 1
	}
	left := len(j.b.Names) - used - 1
	size, seated := panelSize(j.b.Terms.Validators, left), 0
	switch {
	case size >= 3:
		seated = j.seatPanel(used, size)
	case left > 0 && j.tied():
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

// panelSize returns the largest odd number that is at most 2k+1 and at most the number of domains
// left.
func panelSize(k uint32, left int) int {
	size := int(min(2*int64(k)+1, int64(left)))
	if size%2 == 0 {
		size--
	}
	return size
}

// seatPanel checks that the panel has the next names after the last used one. It returns how many
// of its seats count: the last one of an even panel does not, and a panel of fewer than three is
// asked to build only to break a tie.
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
			j.deviatef(a.field("Seat"), "the next seat, or one that fell silent", "%d", a.Seat)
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
	case seated < 3 && j.tied():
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
				j.deviate(a.field("State"), "opened, found not to match its commitment, or silent", stateName(a.State))
			}
		case build.AttemptOpened, build.AttemptMismatched, build.AttemptSilent:
			if int64(a.Seat) > int64(counts) {
				j.deviate(a.field("State"), "released: the seat does not count", stateName(a.State))
			}
		default:
			j.deviate(a.field("State"), "opened, found not to match its commitment, silent or released", stateName(a.State))
		}
	}
	if counts > 0 {
		j.proven("a panel of %d holds the next names of the permutation in its order", counts)
	}
	return counts
}

// seatBefore returns the previous holder of a panel's seat.
func (j *judge) seatBefore(a at) *at {
	var before *at
	for _, x := range j.attempts.panel {
		if x.index < a.index && x.Seat == a.Seat {
			before = &x
		}
	}
	return before
}

// unfilled reports whether a seat of the panel fell silent and was not filled again.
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
