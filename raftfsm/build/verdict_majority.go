package build

import (
	"fmt"
	"slices"
	"strings"

	"gavel/internal/assurance"
)

// No result is delivered against a majority of the runs (RuleNeverContradicted). In a private pool that is too small for a
// panel, the majority decides (RuleMajorityDecides). docs/spec/PROTOCOL.md, 8.4 and 8.5, has the reasons.

// votes returns the attempts that count as votes on the result: those that are revealed, are not rechecks, and hit no
// limit. Each vote comes from a different machine.
func (b *Build) votes() (out []*Attempt) {
	for i := range b.Attempts {
		if a := &b.Attempts[i]; a.Round != RoundRecheck && a.State == AttemptOpened && !a.limited() {
			out = append(out, a)
		}
	}
	return out
}

// repeated reports whether a worker got the same result in its recheck as in its first run.
func (b *Build) repeated(a *Attempt) bool {
	r := b.recheckOf(a.Worker)
	return r != nil && r.Result() == a.Result()
}

// mostCommon returns the most common result among runs, and its count. In a tie it returns the earliest result.
func mostCommon(runs []*Attempt) (result ID, count int) {
	counts := map[ID]int{}
	for _, a := range runs {
		counts[a.Result()]++
	}
	for _, a := range runs {
		if n := counts[a.Result()]; n > count {
			result, count = a.Result(), n
		}
	}
	return result, count
}

// contradicted reports whether clients would refuse a result, because too many machines agree on a different one.
func (b *Build) contradicted(result ID) bool {
	a := assurance.Assurance{Verdict: assurance.NotReproducible}
	a.Confirmations, a.Contradictions = assurance.Tally(result, b.runs())
	return a.Meets(assurance.Order{}) != nil
}

// deliverLargest ends a build whose result cannot be delivered, because too many machines agree on a different one. It
// delivers the most common result instead, if it can. It never overrules a panel in this way: if the verdict is Judged,
// the build ends as Unverified.
func (b *Build) deliverLargest(e *Env, verdict State, reason string) {
	largest, count := mostCommon(slices.DeleteFunc(b.votes(), func(a *Attempt) bool { return a.Slashed || b.recheckDiffers(a) }))
	switch {
	case verdict == Judged || count == 0:
	case !b.contradicted(largest):
		b.startDelivery(e, verdict, largest, reason+"; the result that most machines have is delivered")
		return
	case b.seemsFlaky(): // as where time stamps coincide in pairs
		b.startDelivery(e, NonDeterministic, largest, b.flakyReason(reason))
		return
	}
	b.conclude(e, Unverified, "results differ, and at least as many machines agree on another result as on the one that would be delivered")
}

// displaced reports whether the builder's result would have been delivered, but was replaced by a result that more
// workers share. The builder is still paid, so that other workers gain nothing by agreeing against it.
func (b *Build) displaced(a *Attempt) bool {
	if !b.Rules.Has(RuleNeverContradicted) || !b.contradicted(a.Result()) {
		return false
	}
	judged, ok := b.judged()
	return !ok || a.Result() == judged || a.hasResultIn(b.confirmedOdd(judged))
}

// byMajority reports whether a simple majority may decide the build's dispute if no panel can. That is allowed only in
// a private pool under RuleMajorityDecides, and never for a challenge.
func (b *Build) byMajority(e *Env) bool {
	return b.Rules.Has(RuleMajorityDecides) && e.house() && b.Contest == nil
}

// majority returns the result that has more than half of the votes, and at least two. The builder and the validators
// count towards it only if they have repeated their result in the recheck.
func (b *Build) majority() (result ID, ok bool) {
	votes := b.votes()
	all := len(votes)
	result, count := mostCommon(slices.DeleteFunc(votes, func(a *Attempt) bool { return a.Round == RoundFirst && !b.repeated(a) }))
	return result, count > 1 && 2*count > all
}

// breaksTie reports whether a small panel with the given number of seats, one or two, should be called because the
// results so far have no majority.
func (b *Build) breaksTie(e *Env, seats int) bool {
	if !b.byMajority(e) || seats < 1 || seats >= leastPanel {
		return false
	}
	_, decided := b.majority()
	return !decided
}

// repeatedDissent reports whether a majority would outvote a worker that has repeated its result. Such a result may be right
// for that worker's machine, for example if the command records the number of processors. So under RuleRemainingAsked the
// remaining machines run the build first. No worker's claim about its machine counts here.
func (b *Build) repeatedDissent(e *Env) bool {
	if !b.Rules.Has(RuleRemainingAsked) || !b.byMajority(e) {
		return false
	}
	result, decided := b.majority()
	return decided && slices.ContainsFunc(b.voters(), func(a *Attempt) bool { return a.Result() != result && b.repeated(a) })
}

// needsSmallPanel reports whether a panel with the given number of seats is called although it is too small to judge.
// Its one or two members add their votes to those of the builder and the validators.
func (b *Build) needsSmallPanel(e *Env, seats int) bool {
	return b.breaksTie(e, seats) || seats > 0 && seats < leastPanel && b.repeatedDissent(e)
}

// deliverMajority delivers the majority's result. It returns false if there is none.
func (b *Build) deliverMajority(e *Env) bool {
	result, ok := b.majority()
	if !ok || !b.byMajority(e) {
		return false
	}
	if b.toolsMayExplain(e, result) {
		b.conclude(e, Unverified, ReasonToolsDiffer)
		return true
	}
	const maximum = 4 // names, so that the reason fits into the record
	var outvoted []string
	with, all := 0, 0
	for i := range b.Attempts {
		a := &b.Attempts[i]
		if a.Round == RoundRecheck || a.State != AttemptOpened && a.State != AttemptMismatched {
			continue
		}
		all++
		if a.State == AttemptOpened && a.Result() == result {
			with++
		} else if w := e.Peek(a.Worker); w != nil {
			outvoted = append(outvoted, w.Name)
		}
	}
	if n := len(outvoted); n > maximum {
		outvoted = append(outvoted[:maximum], fmt.Sprintf("%d more", n-maximum))
	}
	b.deliver(e, Judged, result, fmt.Sprintf("results differed; %d of %d machines have this result and outvoted %s", with, all, strings.Join(outvoted, ", ")))
	return true
}
