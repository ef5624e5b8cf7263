package build

import (
	"fmt"

	"gavel/raftfsm/wire"
)

// A dispute is a build whose first results differ. verdict.go decides it. The functions here say how often a worker builds
// again, what a decided dispute has found, and how rules 1 decided. docs/spec/PROTOCOL.md, 8.1, has the reasons and the probabilities.

// RecheckRuns is the maximum number of runs in a recheck, in which a worker repeats a disputed build. If a run differs from the
// worker's first result, the worker stops and commits to the new result. A wrong result is slashed only if the worker repeats it, so
// three runs protect honest workers: a race condition that shows in one run of eight will hardly ever show three more times in a row.
const RecheckRuns = 3

// maxRuns returns the maximum number of runs for one worker in a round.
func (b *Build) maxRuns(round Round) int {
	if b.Rules.Has(RuleGuiltNeedsRepeat) && round == RoundRecheck {
		return RecheckRuns
	}
	return 1
}

// Runs returns how many times a worker may run the build in attempt a, if a is a recheck. Otherwise it returns 0.
func (b *Build) Runs(a *Attempt) uint32 {
	if a.Round != RoundRecheck {
		return 0
	}
	return uint32(b.maxRuns(a.Round))
}

// recheckOf returns the worker's recheck attempt if its result has been revealed, and otherwise nil.
func (b *Build) recheckOf(worker ID) *Attempt {
	for _, a := range b.Round(RoundRecheck) {
		if a.Worker == worker && a.State == AttemptOpened {
			return a
		}
	}
	return nil
}

// panelAnswers counts the results that the panel has revealed.
func (b *Build) panelAnswers() int {
	n := 0
	for _, a := range b.firstPanel() {
		if a.State == AttemptOpened {
			n++
		}
	}
	return n
}

// decideWithoutVotes ends a dispute whose panel has too few votes for a judgement.
func (b *Build) decideWithoutVotes(e *Env) {
	answers := b.panelAnswers()
	switch {
	case answers >= leastPanel:
		b.conclude(e, Unverified, "results differ, and the panel's machines ran into the build's limits")
	case b.deliverMajority(e):
	case answers == int(b.PanelSeats): // all members of a small panel have answered
		b.noPanel(e)
	default:
		b.conclude(e, Unverified, fmt.Sprintf("results differ, and only %d of the panel's seats were opened", answers))
	}
}

// judgedReason returns the text for b.Reason if a panel has chosen a result.
func (b *Build) judgedReason(judged ID, opened int) string {
	guilty := 0
	for i := range b.Attempts {
		if b.Attempts[i].Slashed {
			guilty++
		}
	}
	switch {
	case b.isLimitResult(judged):
		return fmt.Sprintf("results differed; most of a panel of %d ran into the build's limits", opened)
	case guilty > 0:
		return fmt.Sprintf("results differed; a panel of %d decided against %d", opened, guilty)
	}
	return b.flakyReason(fmt.Sprintf("results differed; a panel of %d has one of them", opened))
}

// flakyReason returns the text for b.Reason if the build seems non-deterministic. The text counts the runs and the different
// results. For any other build, it returns `otherwise`.
func (b *Build) flakyReason(otherwise string) string {
	if !b.Rules.Has(RuleGuiltNeedsRepeat) || !b.seemsFlaky() {
		return otherwise
	}
	runs, results := 0, map[ID]bool{}
	for i := range b.Attempts {
		if a := &b.Attempts[i]; a.State == AttemptOpened && !a.limited() {
			runs++
			results[a.Result()] = true
		}
	}
	return fmt.Sprintf("flaky: %d runs of the same command gave %d different results", runs, len(results))
}

// judgedWithinLimits returns the judged result, if that result's run ended without hitting a limit. Otherwise, and before RulesRepeat, it returns false.
func (b *Build) judgedWithinLimits() (ID, bool) {
	if !b.Rules.Has(RuleOddResultFined) {
		return ID{}, false
	}
	judged, ok := b.judged()
	return judged, ok && !b.isLimitResult(judged)
}

// judged returns the result that won a dispute or a challenge, or false if none did. Usually a panel chose that result.
func (b *Build) judged() (ID, bool) {
	if b.toolsDiffer() {
		return ID{}, false
	}
	if b.Contest != nil {
		verdict, found := b.contestFinding()
		return found, verdict == Upheld || verdict == Refuted
	}
	if !b.Panelled || b.PanelSeats == 0 {
		return b.withoutBuilder(b.parties())
	}
	j := b.judgement()
	return j.Result, j.Verdict == Judged
}

// confirmed reports whether other workers also got the delivered result: either all first-round results agree, or a panel
// chose this result. A failed upload of the result does not change the answer.
func (b *Build) confirmed() bool {
	if b.Sampling == SampledOut || b.Delivered == (ID{}) {
		return false
	}
	_, judged := b.judged()
	return judged || alike(b.parties())
}

// Judge decides a dispute under rules 1, from the first results and the panel's revealed results. Later rules use
// JudgeRepeat. If two thirds of the panel share one of the first results, that result is judged right. If two thirds
// share another result, or no two panel members agree, the build is non-deterministic. In all other cases the build
// depends on its environment. A panel with fewer than three results decides nothing. The order of both lists does not
// matter.
func Judge(first, panel []ID) Judgement {
	if len(panel) < 3 {
		return Judgement{Verdict: Unverified}
	}
	known := map[ID]bool{}
	for _, d := range first {
		known[d] = true
	}
	counts := map[ID]int{}
	for _, d := range panel {
		counts[d]++
	}
	for _, d := range wire.SortedKeys(counts, wire.Compare32) {
		if 3*counts[d] < 2*len(panel) {
			continue
		}
		if known[d] {
			return Judgement{Verdict: Judged, Result: d}
		}
		return Judgement{Verdict: NonDeterministic}
	}
	if len(counts) == len(panel) {
		return Judgement{Verdict: NonDeterministic}
	}
	return Judgement{Verdict: EnvironmentDependent}
}

// convictAll slashes each worker whose result differs from the judged one, unless its run hit a limit. It is used under
// rules 1; later rules use convict. It returns the number of slashed workers, including those whose sealed result did
// not match their commitment.
func (b *Build) convictAll(judged ID) (slashed int) {
	for _, a := range append(b.parties(), b.firstPanel()...) {
		if a.strays(judged) {
			a.Slashed = true
		}
		if a.Slashed {
			slashed++
		}
	}
	return slashed
}
