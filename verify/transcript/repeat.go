package transcript

import (
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// This file checks the verdict rules since build.RulesRepeat (PROTOCOL 8.1).

// same reports whether two runs revealed results that agree. If RuleLimitsDoNotVote is in force, any two runs that hit
// a time or memory limit agree, even if they hit different limits.
func (j *judge) same(a, b indexedAttempt) bool {
	if !a.opened() || !b.opened() {
		return false
	}
	return a.result() == b.result() || j.has(build.RuleLimitsDoNotVote) && a.limited() && b.limited()
}

// differs reports whether a worker's first run and its repeated run revealed different results. If RuleLimitsDoNotVote
// is in force, it is false when either run hit a time or memory limit.
func (j *judge) differs(first, second indexedAttempt) bool {
	if !first.opened() || !second.opened() || first.result() == second.result() {
		return false
	}
	return !j.has(build.RuleLimitsDoNotVote) || !first.limited() && !second.limited()
}

// decideRepeat computes the verdict of a disputed build from the results that the panel of extra validators revealed. A
// run that hit a time or memory limit does not vote for a result.
func (j *judge) decideRepeat(parties []indexedAttempt) {
	opened, _ := j.openedPanel()
	var voters []indexedAttempt
	for _, a := range opened {
		if !a.limited() {
			voters = append(voters, a)
		}
	}
	n, silent := len(opened), len(opened)-len(voters)
	switch {
	case n < 3:
		j.ending.verdict = build.Unverified
		return
	case 3*silent >= 2*n:
		j.ending.verdict = build.Unverified
		for _, a := range parties {
			if a.opened() && a.limited() {
				j.ending.judged, j.ending.atLimit = true, true
				j.deliver(build.Judged, a.result())
				return
			}
		}
		return
	}
	votes := map[[32]byte]int{}
	for _, a := range voters {
		votes[a.result()]++
	}
	for result, count := range votes { // map order does not matter, because at most one result has a majority
		if 2*count <= n || 3*count < 2*len(voters) {
			continue
		}
		ended, known := 0, false
		for _, a := range parties {
			if a.opened() && !a.limited() {
				ended++
				known = known || a.result() == result
			}
		}
		if !known && ended != 1 { // a result that is new on the panel can win only if exactly one first-round run ended within the limits
			j.withoutJudgement(build.NonDeterministic)
			return
		}
		if j.endIfToolsDiffer(result) {
			return
		}
		j.ending.judged = true
		j.checkSecondPanel(result)
		j.slashGuilty(parties, voters, result)
		j.deliver(build.Judged, result)
		j.dependsOnKind()
		return
	}
	if len(voters) >= 3 && len(votes) == len(voters) {
		j.withoutJudgement(build.NonDeterministic)
		return
	}
	j.withoutJudgement(build.EnvironmentDependent)
}

// slashGuilty marks the workers that lose their stake for a wrong result. A worker is guilty if its first run and its
// repeated run gave the same result, and that result is not the one in the argument `judged`. Nobody is marked if any
// worker's two results differ, or if the extra validators that decided the dispute (voters) are not unanimous.
func (j *judge) slashGuilty(parties, voters []indexedAttempt, judged [32]byte) {
	if j.rowDigestsConflict(judged) {
		return
	}
	repeated := map[int]bool{}
	for _, first := range parties {
		for _, second := range j.attempts.rechecks {
			if second.Worker != first.Worker {
				continue
			}
			if j.differs(first, second) {
				return
			}
			repeated[first.index] = first.opened() && second.opened() && first.result() == second.result()
		}
	}
	for _, a := range voters {
		if a.result() != judged {
			return
		}
	}
	for _, a := range parties {
		if repeated[a.index] && !a.limited() && a.result() != judged && !j.ending.confirmed[a.result()] {
			j.ending.slashed[a.index] = true
		}
	}
}

// losses returns how much stake each run loses, by its index in Build.Attempts. A run that is marked as slashed loses
// the build's whole stake. Other runs pay a fine if their result differs from the one that won the dispute.
func (j *judge) losses() map[int]escrow.Credits {
	out := map[int]escrow.Credits{}
	if j.house {
		return out
	}
	for i := range j.ending.slashed {
		switch {
		case !j.ending.slashed[i]:
		case j.staked(i):
			out[i] = j.b.Stake
		default:
			out[i] = 0 // the worker owes its stake as a debt, and earns no fee
		}
	}
	if !j.has(build.RuleOddResultFined) || !j.ending.judged || j.ending.atLimit {
		return out
	}
	seats := slices.Concat(j.attempts.seats, j.attempts.panel, j.attempts.kin)
	if w := j.attempts.winner; w != nil {
		seats = append(seats, *w)
	}
	var spared []int // attempts whose wrong result a warm cache may explain; they pay no share of the dispute's cost
	for _, a := range seats {
		if _, slashed := out[a.index]; slashed || !a.opened() || a.limited() || a.result() == j.ending.found {
			continue
		}
		if j.blamesCache(a) {
			spared = append(spared, a.index)
			continue
		}
		if j.ending.confirmed[a.result()] {
			continue
		}
		if !j.staked(a.index) || j.excused(a) {
			out[a.index] = 0 // a worker that is listed here earns no fee, even if its loss is 0
			continue
		}
		fine := j.fineOf(a)
		if j.hadByAnother(a) {
			fine = 2 * j.finedFee(a)
		}
		if w := j.attempts.winner; w != nil && w.index == a.index {
			deterrent, _ := j.deterrent(*w)
			fine = max(fine, deterrent)
		}
		if fine = min(fine+j.kindCosts(a), j.b.Stake); fine > 0 {
			out[a.index] = fine
		}
	}
	j.shareDispute(out)
	for _, i := range spared {
		out[i] = 0 // a worker that is listed here earns no fee, even if its loss is 0
	}
	return out
}

// deterrent returns the fine that makes forging unprofitable for the builder w. The fine is twice the profit that a
// forger could expect at w's pay, with the same probabilities as for the stake. The requester may have declared what a
// forgery would gain (the value at risk). The result `added` is the part of the fine that is due to that value.
func (j *judge) deterrent(w indexedAttempt) (all, added escrow.Credits) {
	t := &j.b.Terms
	price := max(0, j.earned(w), j.bidPrice())
	others := domainsOf(j.peers()) - 1
	all, ok := lossOf(others, j.poolColluders(), int(t.Validators), price, t.ValueAtRisk, j.stakedRate())
	if !ok {
		return j.b.Stake, 0
	}
	plain, _ := lossOf(others, j.poolColluders(), int(t.Validators), price, 0, j.stakedRate())
	if j.has(build.RuleFinesFollowPay) {
		all = min(all, plain+8*t.Budget)
	}
	return all, all - plain
}

// wages returns the winner's pay. If other workers confirmed its result, the winner is paid even if every upload failed.
func (j *judge) wages(w indexedAttempt) escrow.Credits {
	confirmed := j.ending.judged || j.ending.agreed
	right := w.result() == j.ending.result || w.limited() && j.ending.atLimit
	switch j.ending.verdict {
	case build.Agreed, build.Unsampled:
		return j.debt(j.earned(w))
	case build.Judged, build.Failed:
		if confirmed && right {
			return j.debt(j.earned(w))
		}
		return j.owedAtLimit(w, confirmed)
	case build.NonDeterministic, build.EnvironmentDependent:
		if !j.ending.delivers || !right && !j.ending.displaced || j.builderRowRefuted(w) {
			return 0
		}
		for i := range j.b.Attempts {
			a := indexedAttempt{&j.b.Attempts[i], i}
			if a.Worker != w.Worker && a.opened() && a.Opening.Summary.Shape == w.Opening.Summary.Shape {
				return j.debt(j.bidPrice())
			}
		}
	}
	return 0
}
