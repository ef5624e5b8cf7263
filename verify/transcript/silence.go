package transcript

import (
	"fmt"
	"slices"

	"gavel/raftfsm/build"
)

// tries is the number of assignments after which a worker is not tried again, PROTOCOL 7.12.
const tries = 3

// mayRetry reports whether a worker may be tried again after the first n attempts of the build.
func (j *judge) mayRetry(worker [32]byte, n int) bool {
	had := 0
	for _, a := range j.b.Attempts[:n] {
		if a.Worker == worker {
			if had++; a.GaveUp || a.State != build.AttemptSilent {
				return false
			}
		}
	}
	return j.has(build.RuleSilentTriedAgain) && had < tries
}

// lateSeat checks a seat that was given after the drawn names had run out. Its worker has the name that was added
// for it, and its domain has no other part in the build. It is a newcomer, or may be tried again.
func (j *judge) lateSeat(a at, name int, drawn []build.Candidate) {
	b, c := j.b, j.b.Names[name]
	expect(j, a.field("Worker"), c.Worker, a.Worker)
	expect(j, a.field("Domain"), c.Domain, a.Domain)
	_, eligible := j.eligible[c.Worker]
	newcomer := j.house && !eligible && (b.Operator == "" || j.operators[c.Worker] != b.Operator)
	taken := slices.ContainsFunc(b.Attempts[:a.index], func(x build.Attempt) bool { return x.Domain == c.Domain && x.State != build.AttemptSilent })
	if taken || !j.mayRetry(c.Worker, a.index) || !newcomer && !slices.Contains(drawn, c) {
		j.deviate(fmt.Sprintf("Build.Names[%d]", name), "a newcomer or a drawn name that may be tried again, of an independent party with no other role in the build", show(c.Worker))
	}
	madeUp := func(x at) bool { return x.State == build.AttemptLimited || x.Seat > b.Terms.Validators }
	seed, _ := j.seed(build.PurposeSample)
	openedFirst := j.sampledAnyway() && (b.KeptBack || !sampled(seed, b.Terms.SamplePPM)) // the builder's result, before the draw
	if !newcomer && (openedFirst || slices.ContainsFunc(j.attempts.seats, madeUp)) {
		j.deviate(a.field("Worker"), "no second try after a result was opened", show(a.Worker))
	}
}

// addedNames returns a permutation with the recorded names behind it, and checks the seat of each added name.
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
	j.notChecked("the choice of %d validators after the drawn names had run out: the farm's log shows who was there", added)
	return slices.Concat(drawn, j.b.Names[len(drawn):])
}

// drawnSeats returns the seats that were given to drawn names at their first turn.
func (s *sorted) drawnSeats() []at { return s.seats[:len(s.seats)-s.late] }
