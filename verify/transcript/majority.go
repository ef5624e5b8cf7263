package transcript

import (
	"slices"

	"gavel/internal/base/plural"
	"gavel/raftfsm/build"
)

// This file checks majorities and suspensions (PROTOCOL 8.4 and 8.5).

// recheckOf returns the recheck (the second run) by an attempt's worker, if its result was revealed.
func (j *judge) recheckOf(a indexedAttempt) (indexedAttempt, bool) {
	for _, r := range j.attempts.rechecks {
		if r.Worker == a.Worker && r.opened() {
			return r, true
		}
	}
	return indexedAttempt{}, false
}

// wavers reports whether the worker of run a got a different result when it repeated that run.
func (j *judge) wavers(a indexedAttempt) bool {
	r, ok := j.recheckOf(a)
	return ok && j.differs(a, r)
}

// opened returns all runs whose result was revealed, in the order of Build.Attempts. It leaves out the runs that a
// worker repeated in a dispute.
func (j *judge) opened() (out []indexedAttempt) {
	for i := range j.b.Attempts {
		if a := (indexedAttempt{&j.b.Attempts[i], i}); a.opened() && a.Round != build.RoundRecheck {
			out = append(out, a)
		}
	}
	return out
}

// contradicted reports whether another result rivals the given one. A rival needs at least two runs, and at least as
// many runs as the given result has. A run does not count for a rival if it hit a time or memory limit, or if its
// worker got a different result on repeating it.
func (j *judge) contradicted(result [32]byte) bool {
	with, against := 0, map[[32]byte]int{}
	for _, a := range j.opened() {
		if a.result() == result {
			with++
		} else if !a.limited() && !j.wavers(a) {
			against[a.result()]++
		}
	}
	for _, n := range against {
		if n >= max(2, with) {
			return true
		}
	}
	return false
}

// replaceContradicted prevents the delivery of a result that another result rivals in votes (see j.contradicted). It
// delivers the most common result instead.
//
// That result may have a rival too. It is then delivered, as non-deterministic, only if some worker got two different
// results. Otherwise the build ends as unverified. A result with the verdict "judged" is never replaced, so a rival
// always makes that build unverified.
func (j *judge) replaceContradicted() {
	e := &j.ending
	if !j.has(build.RuleNeverContradicted) || !e.delivers || !j.contradicted(e.result) {
		return
	}
	e.displaced = e.result == j.attempts.winner.result()
	runs := j.opened()
	steady := slices.DeleteFunc(slices.Clone(runs), func(a indexedAttempt) bool { return a.limited() || j.wavers(a) || e.slashed[a.index] })
	sizes, maximum := map[[32]byte]int{}, 0
	for _, a := range steady {
		sizes[a.result()]++
		maximum = max(maximum, sizes[a.result()])
	}
	first := slices.IndexFunc(steady, func(a indexedAttempt) bool { return sizes[a.result()] == maximum })
	switch {
	case e.verdict == build.Judged || first < 0:
	case !j.contradicted(steady[first].result()):
		e.result = steady[first].result()
		return
	case slices.ContainsFunc(runs, j.wavers):
		e.verdict, e.result = build.NonDeterministic, steady[first].result()
		return
	}
	e.verdict, e.delivers, e.result = build.Unverified, false, [32]byte{}
}

// byMajority reports whether a simple majority may decide the build if fewer than three panel members vote. Only private pools allow it.
func (j *judge) byMajority() bool {
	return j.has(build.RuleMajorityDecides) && j.house && j.b.Contest == nil
}

// majority returns the result that a majority of the runs voted for. That needs at least two votes, and more than half
// of the runs that hit no time or memory limit. The builder and the first validators have a vote only if they got the
// same result when they repeated their run.
func (j *judge) majority(runs []indexedAttempt) (result [32]byte, ok bool) {
	ended, votes := 0, map[[32]byte]int{}
	for _, a := range runs {
		if !a.opened() || a.limited() {
			continue
		}
		ended++
		if r, ok := j.recheckOf(a); a.Round == build.RoundPanel || ok && r.result() == a.result() {
			votes[a.result()]++
		}
	}
	for result, n := range votes {
		if n >= 2 && 2*n > ended {
			return result, j.byMajority()
		}
	}
	return result, false
}

// tied reports whether the build may be decided by a simple majority, but no result of the builder and the validators
// has one. One or two extra validators may then break the tie.
func (j *judge) tied() bool {
	if !j.byMajority() {
		return false
	}
	_, decided := j.majority(j.firstParties())
	return !decided
}

// asksRemaining reports whether one or two extra validators are seated, if too few workers are left for a panel of three.
// They are seated at a tie. Under RuleRemainingAsked they are also seated if the builder or a validator has repeated a
// result that the majority would outvote.
func (j *judge) asksRemaining() bool {
	if j.tied() {
		return true
	}
	if !j.has(build.RuleRemainingAsked) || !j.byMajority() {
		return false
	}
	parties := j.firstParties()
	leading, _ := j.majority(parties)
	for _, a := range parties {
		if again, ok := j.recheckOf(a); ok && a.opened() && !a.limited() && a.result() != leading && again.result() == a.result() {
			return true
		}
	}
	return false
}

// outvote decides a disputed build of a private pool by the majority of all runs. It is used when fewer than three of
// the extra validators revealed a result. The argument `seated` is the number of extra validators that were asked.
func (j *judge) outvote(seated int) {
	opened, _ := j.openedPanel()
	if result, ok := j.majority(j.opened()); ok {
		if !j.endIfToolsDiffer(result) {
			j.deliver(build.Judged, result)
		}
	} else if len(opened) < seated {
		j.ending.verdict = build.Unverified
	} else {
		j.deliverBuilders(build.EnvironmentDependent)
	}
}

// checkSuspended checks Build.Suspended, the workers that a private pool has suspended for wrong results. A suspended
// worker may be the builder only if every other eligible worker was tried. It may be an extra validator in a dispute
// only if it is the only one, and breaks a tie.
func (j *judge) checkSuspended() {
	b := j.b
	if len(b.Suspended) == 0 {
		return
	}
	var listed [][32]byte
	others := map[[32]byte]bool{}
	for _, c := range b.Eligible {
		if j.house && b.Contest == nil && slices.Contains(b.Suspended, c.Worker) {
			listed = append(listed, c.Worker)
		} else {
			others[c.Worker] = true
		}
	}
	if !slices.Equal(listed, b.Suspended) {
		j.deviatef("Build.Suspended", "only eligible workers of a private pool, in the order of Build.Eligible", "%d workers", len(b.Suspended))
	}
	for _, a := range j.attempts.builders {
		delete(others, a.Worker)
	}
	if w := j.attempts.winner; w != nil && slices.Contains(listed, w.Worker) && len(others) > 0 {
		j.deviate(w.field("Worker"), "a builder that is not suspended", show(w.Worker))
	}
	for _, a := range j.attempts.panel {
		if slices.Contains(listed, a.Worker) && (len(j.attempts.panel) > 1 || j.attempts.winner == nil || !j.tied()) {
			j.deviate(a.field("Worker"), "a worker that is not suspended, unless it is the only panel member and breaks a tie", show(a.Worker))
		}
	}
	j.notChecked("that %s suspended: only the records of earlier builds show that", plural.Of(len(b.Suspended), "eligible worker was", "eligible workers were"))
}

// suspendedLast returns the given order of workers with the suspended workers moved to the end. A private pool suspends
// a worker that gave wrong results.
func (j *judge) suspendedLast(names []build.Candidate) []build.Candidate {
	var front, back []build.Candidate
	for _, c := range names {
		if slices.Contains(j.b.Suspended, c.Worker) {
			back = append(back, c)
		} else {
			front = append(front, c)
		}
	}
	return append(front, back...)
}
