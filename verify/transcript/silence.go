package transcript

import (
	"fmt"
	"slices"

	"gavel/internal/base/plural"
	"gavel/raftfsm/build"
)

// maxTries is the maximum number of assignments that one build gives to a worker that stays silent (PROTOCOL 7.12).
const maxTries = 3

// mayRetry reports whether the farm may assign the build to a worker again. It considers the worker's runs in
// Build.Attempts[:n]. There must be fewer than maxTries, and in each the worker must have gone silent without giving
// up. A retry also needs RuleSilentTriedAgain.
func (j *judge) mayRetry(worker [32]byte, n int) bool {
	had := 0
	for _, a := range j.b.Attempts[:n] {
		if a.Worker == worker {
			had++
			if a.GaveUp || a.State != build.AttemptSilent {
				return false
			}
		}
	}
	return j.has(build.RuleSilentTriedAgain) && had < maxTries
}

// lateSeat checks a validator that was appointed after the randomly drawn order of workers was used up. The worker must
// be Build.Names[name]. It must be new to the pool, or be allowed to try again. The independent party to which it
// belongs must have no other role in the build.
func (j *judge) lateSeat(a indexedAttempt, name int, drawn []build.Candidate) {
	b, c := j.b, j.b.Names[name]
	expect(j, a.field("Worker"), c.Worker, a.Worker)
	expect(j, a.field("Domain"), c.Domain, a.Domain)
	_, eligible := j.eligible[c.Worker]
	newcomer := j.house && !eligible && (b.Operator == "" || j.operators[c.Worker] != b.Operator)
	taken := slices.ContainsFunc(b.Attempts[:a.index], func(x build.Attempt) bool { return x.Domain == c.Domain && x.State != build.AttemptSilent })
	if taken || !j.mayRetry(c.Worker, a.index) || !newcomer && !slices.Contains(drawn, c) {
		j.deviate(fmt.Sprintf("Build.Names[%d]", name), "a newly joined worker or a drawn worker that may try again, from an independent party with no other role in the build", show(c.Worker))
	}
	madeUp := func(x indexedAttempt) bool { return x.State == build.AttemptLimited || x.Seat > j.seatCount() }
	if !newcomer && (j.openedFirst() || slices.ContainsFunc(j.attempts.seats, madeUp)) {
		j.deviate(a.field("Worker"), "no retry of a worker after a result was opened", show(a.Worker))
	}
}

// openedFirst reports whether the builder's result was opened before the validators were drawn.
func (j *judge) openedFirst() bool {
	seed, _ := j.seed(build.PurposeSample)
	return j.sampledAnyway() && (j.b.KeptBack || !sampled(seed, j.b.Terms.SamplePPM))
}

// addedNames returns the randomly drawn order of workers, followed by the further workers that Build.Names lists. It
// checks that each further worker was allowed to become a validator.
func (j *judge) addedNames(drawn []build.Candidate) []build.Candidate {
	added, seats := len(j.b.Names)-len(drawn), j.attempts.seats
	if !j.has(build.RuleSilentTriedAgain) {
		return j.withNewcomers(drawn)
	}
	if added <= 0 || added > len(seats) {
		return drawn
	}
	j.attempts.late = added
	for i, a := range seats[len(seats)-added:] {
		j.lateSeat(a, len(drawn)+i, drawn)
	}
	j.notChecked("that %s rightly chosen when no drawn worker was left: only the farm's log shows which workers were online", plural.Of(added, "validator was", "validators were"))
	return slices.Concat(drawn, j.b.Names[len(drawn):])
}

// drawnSeats returns the runs of the validators that came from the randomly drawn order of workers. It omits the
// validators that were appointed after that order was used up.
func (s *attemptsByRole) drawnSeats() []indexedAttempt { return s.seats[:len(s.seats)-s.late] }

// gaveUpBuilding reports whether a worker gave up as this build's builder, and therefore moves to the end of the drawn
// order of validators. It is always false before RuleGaveUpLast.
func (j *judge) gaveUpBuilding(worker build.ID) bool {
	for _, a := range j.b.Attempts {
		if a.Worker == worker && a.Round == build.RoundFirst && a.Seat == 0 && a.GaveUp {
			return j.has(build.RuleGaveUpLast)
		}
	}
	return false
}

// gaveUpLast returns the drawn order of workers, with the workers that gave up as the builder moved to the end.
// Suspended workers are not moved.
func (j *judge) gaveUpLast(names []build.Candidate) []build.Candidate {
	var front, back []build.Candidate
	for _, c := range names {
		if j.gaveUpBuilding(c.Worker) && !slices.Contains(j.b.Suspended, c.Worker) {
			back = append(back, c)
		} else {
			front = append(front, c)
		}
	}
	return append(front, back...)
}
