package build

import (
	"fmt"
	"slices"

	"gavel/raftfsm/wire"
)

// decideFirst compares the first results. If all are equal, the verdict is Agreed. Otherwise every worker builds again.
func (b *Build) decideFirst(e *Env) {
	parties := b.parties()
	if b.Sampling == SampledOut {
		b.decideUnsampled(e, parties[0])
		return
	}
	if b.unanimous(parties) {
		b.deliver(e, Agreed, parties[0].Result(), "")
		return
	}
	if b.onlyToolsDiffer() {
		b.conclude(e, Unverified, ReasonToolsDiffer)
		return
	}
	if b.Rules.Has(RuleLimitedRunsSetAside) && b.firstLimits(e, parties) {
		return
	}
	if len(parties) > int(b.seats())+1 { // an extra validator means that the builder hit a limit, and a recheck says nothing about that
		b.callPanel(e)
		return
	}
	b.State = Recheck
	for _, a := range parties {
		if a.State == AttemptOpened {
			b.assign(e, RoundRecheck, a.Seat, Candidate{Domain: a.Domain, Worker: a.Worker}, noHold)
		}
	}
	b.advance(e)
}

func (b *Build) unanimous(parties []*Attempt) bool {
	if b.Rules.Has(RuleLimitsDoNotVote) {
		return alike(parties)
	}
	for _, a := range parties {
		if a.State != AttemptOpened || a.Result() != parties[0].Result() {
			return false
		}
	}
	return true
}

// alike reports whether all the attempts revealed the same result. Runs that all hit a limit count as the same.
func alike(parties []*Attempt) bool {
	for _, a := range parties {
		if a.State != AttemptOpened || a.Result() != parties[0].Result() && !(a.limited() && parties[0].limited()) {
			return false
		}
	}
	return true
}

// decideRecheck ends the build as NonDeterministic if every worker revealed a recheck that differs from its own first result.
// Since RuleLimitsDoNotVote, a run that hit a limit does not count as differing. In all other cases it calls a panel.
func (b *Build) decideRecheck(e *Env) {
	changed := true
	for _, a := range b.parties() {
		r := b.again(a.Worker)
		if b.Rules.Has(RuleLimitsDoNotVote) {
			changed = changed && b.changes(a)
			continue
		}
		changed = changed && r != nil && a.State == AttemptOpened && r.Result() != a.Result()
	}
	if changed {
		b.deliverBuilders(e, NonDeterministic, b.flaky("building it again gave every machine another result than its own first"))
		return
	}
	b.callPanel(e)
}

// changes reports whether a worker's recheck differs from its first result, although neither run hit a limit. Then
// either the build is not deterministic, or the worker caused the difference.
func (b *Build) changes(a *Attempt) bool {
	r := b.again(a.Worker)
	return r != nil && a.State == AttemptOpened && r.Result() != a.Result() && !r.limited() && !a.limited()
}

// decidePanel applies the panel's judgement. Workers whose result differs from the
// judged one are slashed, unless their run hit a limit.
func (b *Build) decidePanel(e *Env) {
	seats := b.firstPanel()
	opened := 0
	for _, a := range seats {
		if a.State == AttemptOpened {
			opened++
		}
	}
	j := b.judgement()
	if (j.Verdict == NonDeterministic || j.Verdict == EnvironmentDependent) && b.votedAcross(e) {
		b.conclude(e, Unverified, ReasonToolsDiffer)
		return
	}
	switch j.Verdict {
	case Unverified:
		if opened < leastPanel && b.deliverMajority(e) {
			return
		}
		if opened < leastPanel && opened == int(b.PanelSeats) { // all that were to break a tie have answered
			b.noPanel(e)
			return
		}
		reason := fmt.Sprintf("results differ, and only %d of the panel's seats were opened", opened)
		if opened >= 3 {
			reason = "results differ, and the panel's machines ran into the build's limits"
		}
		b.conclude(e, Unverified, reason)
	case Judged:
		if b.toolsMayExplain(e, j.Result) {
			b.conclude(e, Unverified, ReasonToolsDiffer)
			return
		}
		if b.Rules.Has(RuleGuiltNeedsRepeat) {
			if b.askKinds(e, j.Result) {
				return
			}
			b.convict(j.Result)
			if confirmed := b.confirmedOdd(j.Result); len(confirmed) > 0 {
				b.deliverByKind(e, j.Result, confirmed)
				return
			}
			b.deliver(e, Judged, j.Result, b.judgedReason(j.Result, opened))
			return
		}
		wrong := 0
		for _, a := range append(b.parties(), seats...) {
			if a.State == AttemptOpened && a.Result() != j.Result && !a.Opening.Summary.Status.ResourceLimit() {
				a.Slashed = true
			}
			if a.Slashed { // including those whose lodged opening did not match
				wrong++
			}
		}
		b.deliver(e, Judged, j.Result, fmt.Sprintf("results differed; a panel of %d decided against %d", opened, wrong))
	case NonDeterministic:
		b.deliverBuilders(e, NonDeterministic, b.flaky("the panel's results differ from all first ones or from each other"))
	default:
		b.deliverBuilders(e, EnvironmentDependent, b.flaky("the result depends on the machine: the panel found no result that two thirds share"))
	}
}

// Judgement is the decision of a panel.
type Judgement struct {
	Verdict State // Judged, NonDeterministic, EnvironmentDependent or Unverified
	Result  ID    // if Judged
}

func (b *Build) judgement() Judgement {
	limited := map[ID]bool{}
	results := func(list []*Attempt) (out []ID) {
		for _, a := range list {
			if a.State == AttemptOpened {
				out = append(out, a.Result())
				limited[a.Result()] = a.limited()
			}
		}
		return out
	}
	first, panel := results(b.parties()), results(b.firstPanel())
	if b.Rules.Has(RuleLimitsDoNotVote) {
		return JudgeRepeat(first, panel, limited)
	}
	return Judge(first, panel)
}

// JudgeRepeat decides a dispute. `first` and `panel` are the results of the first round and of the panel. `limited` is the
// set of results whose runs hit a time or memory limit. Since RulesRepeat, JudgeRepeat replaces Judge.
//
// Each panel result is a vote, unless it hit a limit. A result wins if it has at least two thirds of the votes, and more
// than half of the whole panel got it. The winner must also be in `first`, unless exactly one entry of `first` stayed within
// the limits. If at least two thirds of the panel hit a limit, the build is judged to exceed its limits. The judged result
// is then the earliest entry of `first` that hit a limit.
func JudgeRepeat(first, panel []ID, limited map[ID]bool) Judgement {
	if len(panel) < 3 {
		return Judgement{Verdict: Unverified}
	}
	counts, ended := map[ID]int{}, 0
	for _, d := range panel {
		if !limited[d] {
			counts[d]++
			ended++
		}
	}
	if 3*(len(panel)-ended) >= 2*len(panel) {
		for _, d := range first {
			if limited[d] {
				return Judgement{Verdict: Judged, Result: d}
			}
		}
		return Judgement{Verdict: Unverified}
	}
	known, alone := map[ID]bool{}, 0
	for _, d := range first {
		if !limited[d] {
			known[d] = true
			alone++
		}
	}
	for _, d := range wire.SortedKeys(counts, wire.Compare32) {
		switch {
		case 3*counts[d] < 2*ended || 2*counts[d] <= len(panel):
		case known[d], alone == 1:
			return Judgement{Verdict: Judged, Result: d}
		default:
			return Judgement{Verdict: NonDeterministic}
		}
	}
	if len(counts) == ended && ended >= 3 {
		return Judgement{Verdict: NonDeterministic}
	}
	return Judgement{Verdict: EnvironmentDependent}
}

// convict slashes each worker that repeated a wrong result in its recheck. It slashes nobody if the build may be
// non-deterministic, as when a worker did not repeat its own result, or the panel is not unanimous. It also spares a worker
// if other machines of its kind (hardware and kernel) got the same result.
func (b *Build) convict(judged ID) {
	if b.limits(judged) {
		return
	}
	if b.random() || b.rowsBelied(judged) {
		return
	}
	for _, a := range b.firstPanel() {
		if a.strays(judged) {
			return
		}
	}
	confirmed := b.confirmedOdd(judged)
	for _, a := range b.parties() {
		if a.strays(judged) && !a.among(confirmed) && b.repeated(a) {
			a.Slashed = true
		}
	}
}

// strays reports whether an attempt differs from the judged result without having hit a limit.
func (a *Attempt) strays(judged ID) bool {
	return a.State == AttemptOpened && !a.limited() && a.Result() != judged
}

// random reports whether the build seems non-deterministic: some worker's recheck differs from its own first result.
func (b *Build) random() bool { return slices.ContainsFunc(b.parties(), b.changes) }
