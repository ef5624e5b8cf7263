package build

import (
	"fmt"
	"slices"

	"gavel/raftfsm/wire"
)

// The comparison of digests decides which result of a build is right. A result is the digest of the command's exit status and
// of all its output files ([Summary.Digest]). Each worker first commits to its result with a hash, and no result is revealed
// until all workers of the round have committed. So nobody can copy another worker's result.
//
// There are up to three rounds, and verdict_rounds.go calls the function of each when its results are revealed:
//
//	round    who builds                      what the results say                       verdict
//	first    the builder and the validators  all are equal                              Agreed
//	                                         they differ                                none yet: recheck
//	recheck  the same workers again          each differs from its own first result     NonDeterministic
//	                                         some worker repeats its first result       none yet: panel
//	panel    three or more other workers     two thirds have one of the first results   Judged: that result is right
//	                                         two thirds have a new one, or all differ   NonDeterministic
//	                                         anything else                              EnvironmentDependent
//	                                         fewer than three have answered             Unverified
//
// A worker is slashed, and so loses its stake, if it repeats a wrong result and the whole panel contradicts it. An honest
// worker with a flaky command hardly ever does that. The only other cause is a sealed result that does not match its
// commitment. In verdict_example_test.go the builder is honest once, and forges once:
//
//	ann's output is "hello"
//	  first: ann 0641, cid 0641, bob 0641
//	  verdict: agreed, 0641 is delivered; ann is slashed: false
//	ann's output is "forged"
//	  first: ann cda4, cid 0641, bob 0641
//	  recheck: ann cda4, cid 0641, bob 0641
//	  panel: eve 0641, dee 0641, fay 0641
//	  verdict: judged, 0641 is delivered; ann is slashed: true
//
// The table leaves out these cases:
//
//   - A build's terms may ask for validators only by chance. A build that gets none is Unsampled.
//   - A run that hit a time or memory limit may only have had a slow machine, so it does not count against a run that finished.
//     Exceeding the limit is the build's result if all first runs did so, or one of them and two thirds of the panel.
//   - A build without an image uses the worker's own tools, such as its compiler. If too few workers have the same tools, workers
//     with different tools are drawn together. A difference that the tools may explain then ends the build as Unverified
//     (eligible_tools.go). A forger could claim other tools, so that verdict pays nobody. A build that declares a value at risk
//     does not run with mixed tools.
//   - The admin may group workers into kinds by their hardware. If the panel of a build with stake contradicts such a worker,
//     more machines of its kind may run the build. If enough of them confirm its result, the verdict is
//     EnvironmentDependent (verdict_hardware.go).
//   - A private pool may be too small for a panel of three. A majority of all runs then decides. The remaining machines run
//     the build first if there is a tie, or if a worker of the minority has repeated its result (verdict_majority.go).
//   - A build whose verdict delivers a result becomes Failed if no worker uploads that result (verdict_upload.go).
//
// The farm's rules have versions, and a build keeps the version of its submission. b.Rules.Has is always true under the newest
// rules. The other branches serve old logs, and farms that have not switched yet. docs/spec/PROTOCOL.md, section 8, has all cases.

// decideFirst compares the results of the builder and the validators. If all are equal, the verdict is Agreed.
func (b *Build) decideFirst(e *Env) {
	parties := b.parties()        // the attempts of the builder and of the validators, in that order
	if b.Sampling == SampledOut { // no validator was drawn
		b.decideUnsampled(e, parties[0])
		return
	}
	if b.unanimous(parties) {
		b.deliver(e, Agreed, parties[0].Result(), "")
		return
	}
	if b.onlyToolsDiffer() { // the workers have different tools, and those with the same tools agree
		b.conclude(e, Unverified, ReasonToolsDiffer)
		return
	}
	// If some runs hit a limit and all others are equal, firstLimits tries to replace each such run with a new validator. If it
	// draws one, the first round goes on. In a rate pool it draws nobody if a validator hit a limit. If the builder hit a limit
	// and all validators agree, the added one too, firstLimits delivers their result.
	if b.Rules.Has(RuleLimitedRunsSetAside) && b.firstLimits(e, parties) {
		return
	}
	builderReplaced := len(parties) > int(b.seats())+1 // firstLimits has added a seat, because the builder hit a limit
	if builderReplaced {                               // a recheck would say nothing about that
		b.callPanel(e)
		return
	}
	b.callRecheck(e, parties)
}

// unanimous reports whether the builder and all validators have revealed the same result.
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

// callRecheck asks each worker that revealed a first result to build again.
func (b *Build) callRecheck(e *Env, parties []*Attempt) {
	b.State = Recheck
	for _, a := range parties {
		if a.State == AttemptOpened {
			b.assign(e, RoundRecheck, a.Seat, Candidate{Domain: a.Domain, Worker: a.Worker}, noHold)
		}
	}
	b.advance(e)
}

// decideRecheck ends the build as NonDeterministic if every worker revealed a recheck that differs from its own first
// result. Otherwise it calls a panel. Under RuleLimitsDoNotVote, a run that hit a limit does not count as differing.
func (b *Build) decideRecheck(e *Env) {
	changed := true
	for _, a := range b.parties() {
		r := b.recheckOf(a.Worker)
		if b.Rules.Has(RuleLimitsDoNotVote) {
			changed = changed && b.recheckDiffers(a)
			continue
		}
		changed = changed && r != nil && a.State == AttemptOpened && r.Result() != a.Result()
	}
	if changed {
		b.deliverUnconfirmed(e, NonDeterministic, b.flakyReason("building it again gave every machine another result than its own first"))
		return
	}
	b.callPanel(e)
}

// recheckDiffers reports whether a worker's recheck differs from its first result, although neither run hit a limit. Then
// either the build is not deterministic, or the worker caused the difference.
func (b *Build) recheckDiffers(a *Attempt) bool {
	r := b.recheckOf(a.Worker)
	return r != nil && a.State == AttemptOpened && r.Result() != a.Result() && !r.limited() && !a.limited()
}

// decidePanel ends a dispute by the panel's judgement.
func (b *Build) decidePanel(e *Env) {
	j := b.judgement()
	switch {
	case j.Verdict == Judged:
		b.decideFor(e, j.Result)
	case j.Verdict == Unverified:
		b.decideWithoutVotes(e)
	case b.votedAcross(e): // the panel's machines have different compilers
		b.conclude(e, Unverified, ReasonToolsDiffer)
	case j.Verdict == NonDeterministic:
		b.deliverUnconfirmed(e, NonDeterministic, b.flakyReason("the panel's results differ from all first ones or from each other"))
	default:
		b.deliverUnconfirmed(e, EnvironmentDependent, b.flakyReason("the result depends on the machine: the panel found no result that two thirds share"))
	}
}

// Judgement is the decision of a panel.
type Judgement struct {
	Verdict State // Judged, NonDeterministic, EnvironmentDependent or Unverified
	Result  ID    // if Judged
}

// judgement returns the panel's decision on a dispute. It passes the revealed results of the first round and of the
// panel to JudgeRepeat, or to Judge under the first version of the rules.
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

// JudgeRepeat counts the panel's votes. It is named after RulesRepeat, the version of the rules that brought it.
// first and panel are the results of the first round and of the panel. limited is the
// set of results whose runs hit a time or memory limit.
//
// Each panel result is a vote, unless it hit a limit. A result wins if it has at least two thirds of the votes, and more
// than half of the whole panel got it. The winner must also be in first, unless exactly one entry of first stayed within
// the limits. That entry had no other result to be compared with, so the panel may overrule it.
//
// If at least two thirds of the panel hit a limit, the earliest entry of first that hit one is judged right. If first has no
// such entry, the verdict is Unverified.
func JudgeRepeat(first, panel []ID, limited map[ID]bool) Judgement {
	if len(panel) < leastPanel {
		return Judgement{Verdict: Unverified}
	}
	votesFor, votes := map[ID]int{}, 0
	for _, result := range panel {
		if !limited[result] {
			votesFor[result]++
			votes++
		}
	}
	if twoThirds(len(panel)-votes, len(panel)) {
		for _, result := range first {
			if limited[result] {
				return Judgement{Verdict: Judged, Result: result}
			}
		}
		return Judgement{Verdict: Unverified}
	}
	amongFirst, firstVotes := map[ID]bool{}, 0
	for _, result := range first {
		if !limited[result] {
			amongFirst[result] = true
			firstVotes++
		}
	}
	for _, result := range wire.SortedKeys(votesFor, wire.Compare32) {
		if !twoThirds(votesFor[result], votes) || 2*votesFor[result] <= len(panel) {
			continue
		}
		if amongFirst[result] || firstVotes == 1 {
			return Judgement{Verdict: Judged, Result: result}
		}
		return Judgement{Verdict: NonDeterministic}
	}
	if len(votesFor) == votes && votes >= leastPanel { // no two are equal
		return Judgement{Verdict: NonDeterministic}
	}
	return Judgement{Verdict: EnvironmentDependent}
}

// twoThirds reports whether part is at least two thirds of whole.
func twoThirds(part, whole int) bool { return 3*part >= 2*whole }

// decideFor slashes the forgers, and delivers the result that the panel has judged right.
func (b *Build) decideFor(e *Env, judged ID) {
	answers := b.panelAnswers()
	if b.toolsMayExplain(e, judged) { // tools are mixed, and too few workers with a dissenting worker's tools have the judged result
		b.conclude(e, Unverified, ReasonToolsDiffer)
		return
	}
	if !b.Rules.Has(RuleGuiltNeedsRepeat) {
		wrong := b.convictAll(judged)
		b.deliver(e, Judged, judged, fmt.Sprintf("results differed; a panel of %d decided against %d", answers, wrong))
		return
	}
	if b.askKinds(e, judged) { // a contradicted worker has a kind, so more machines of that kind build first
		return
	}
	b.convict(judged)
	if confirmed := b.confirmedOdd(judged); len(confirmed) > 0 { // those machines have got that worker's result too
		b.deliverByKind(e, judged, confirmed)
		return
	}
	b.deliver(e, Judged, judged, b.judgedReason(judged, answers))
}

// convict slashes each worker that repeated a wrong result in its recheck. It slashes nobody if the build may be
// non-deterministic, as when a worker did not repeat its own result, or the panel is not unanimous. It also spares a worker
// if other machines of its kind (hardware and kernel) got the same result.
func (b *Build) convict(judged ID) {
	if b.isLimitResult(judged) {
		return
	}
	if b.seemsFlaky() {
		return
	}
	// A build may run many actions, its rows, and a worker reports a digest for each. If two workers have the judged result but
	// report different digests, one of them lies. The lie may have kept a flaky action out of the rechecks, so a repeated result
	// proves no guilt.
	if b.rowDigestsConflict(judged) {
		return
	}
	for _, a := range b.firstPanel() {
		if a.strays(judged) {
			return
		}
	}
	confirmed := b.confirmedOdd(judged)
	for _, a := range b.parties() {
		if a.strays(judged) && !a.hasResultIn(confirmed) && b.repeated(a) {
			a.Slashed = true
		}
	}
}

// strays reports whether the attempt has revealed a result other than `judged`, the result that won the dispute. It is
// false for a run that hit a time or memory limit.
func (a *Attempt) strays(judged ID) bool {
	return a.State == AttemptOpened && !a.limited() && a.Result() != judged
}

// seemsFlaky reports whether the build seems non-deterministic: some worker's recheck differs from its own first result.
func (b *Build) seemsFlaky() bool { return slices.ContainsFunc(b.parties(), b.recheckDiffers) }
