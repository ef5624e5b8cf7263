package build

import (
	"fmt"
	"slices"

	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// This file holds what RulesRepeat changed: which workers are slashed, what a worker
// pays for a result that only it has, and which ends of a run cost nothing.
// docs/spec/PROTOCOL.md, section 8.1, has the reasons and the odds.

// RecheckRuns is how often a worker builds again at most in a recheck. It stops at the
// first result that differs from its first one, and commits to that. Three runs keep
// honest workers from looking guilty: if a first result came from a race that shows in
// one of eight runs, the same result hardly ever comes out three more times.
const RecheckRuns = 3

// rechecks is how often the worker of an attempt may build.
func (b *Build) rechecks(round Round) int {
	if b.Rules.Has(RuleGuiltNeedsRepeat) && round == RoundRecheck {
		return RecheckRuns
	}
	return 1
}

// Runs is how often the worker of an attempt builds again, or 0 if it builds once.
func (b *Build) Runs(a *Attempt) uint32 {
	if a.Round != RoundRecheck {
		return 0
	}
	return uint32(b.rechecks(a.Round))
}

// limited says that the run hit a limit of time or memory. Its result then tells
// nothing about the build.
func (a *Attempt) limited() bool {
	return a.State == AttemptOpened && a.Opening.Summary.Status.ResourceLimit()
}

// alike says that all parties opened and agree: all have one result, or all ran into a
// limit, whichever it was.
func alike(parties []*Attempt) bool {
	for _, a := range parties {
		if a.State != AttemptOpened || a.Result() != parties[0].Result() && !(a.limited() && parties[0].limited()) {
			return false
		}
	}
	return true
}

// JudgeRepeat is Judge under RulesRepeat. limited holds the results that hit a limit.
//
// Results that hit a limit do not vote. Two thirds of the others decide, if they are
// more than half of the panel. If two thirds of the panel hit a limit, the build is
// judged not to end within its limits, and the first limited result in first stands for
// that. If all first results but one hit a limit, the panel's result counts as right
// even if it is not the one that was left.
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

// judgement judges the first results by the panel's opened ones.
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

// again is a worker's opened recheck, or nil.
func (b *Build) again(worker ID) *Attempt {
	for _, a := range b.Round(RoundRecheck) {
		if a.Worker == worker && a.State == AttemptOpened {
			return a
		}
	}
	return nil
}

// changes says that a worker's recheck differs from its own first result and neither
// hit a limit. Either the build is not deterministic or the worker made the difference.
func (b *Build) changes(a *Attempt) bool {
	r := b.again(a.Worker)
	return r != nil && a.State == AttemptOpened && r.Result() != a.Result() && !r.limited() && !a.limited()
}

// random says that some worker's recheck differs from its own first result.
func (b *Build) random() bool { return slices.ContainsFunc(b.parties(), b.changes) }

// strays says that an attempt did not hit a limit and differs from the judged result.
func (a *Attempt) strays(judged ID) bool {
	return a.State == AttemptOpened && !a.limited() && a.Result() != judged
}

// convict slashes workers whose first result and recheck are the same and differ from
// the judged result. It slashes nobody if anything suggests that the build is not
// deterministic: a worker that does not repeat its own result, or a panel that is not
// unanimous. It spares a result that a kind of machine has confirmed.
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

// judgedReason explains a panel's judgement.
func (b *Build) judgedReason(judged ID, opened int) string {
	guilty := 0
	for i := range b.Attempts {
		if b.Attempts[i].Slashed {
			guilty++
		}
	}
	switch {
	case b.limits(judged):
		return fmt.Sprintf("results differed; most of a panel of %d ran into the build's limits", opened)
	case guilty > 0:
		return fmt.Sprintf("results differed; a panel of %d decided against %d", opened, guilty)
	}
	return b.flaky(fmt.Sprintf("results differed; a panel of %d has one of them", opened))
}

// flaky is the reason for a build whose runs differ at random: it counts runs and
// results. For all other builds it returns otherwise.
func (b *Build) flaky(otherwise string) string {
	if !b.Rules.Has(RuleGuiltNeedsRepeat) || !b.random() {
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

// oddFees is the most that a validator or a panel seat is fined for a result that
// others do not have, as a multiple of the validator's fee. It is high enough that
// committing to anything but one's own result is a loss. It is low enough that an
// honest worker loses less than one fee on average, even with the worst of builds
// (TestFineIsBearable).
const oddFees = 3

// fine is what a worker pays for a result that differs from the judged one, if it is
// not slashed for it. The builder pays twice what a forger could expect to gain,
// computed from the same odds as the stake.
func (b *Build) fine(e *Env, a *Attempt) escrow.Credits {
	fees := b.oddFine()
	if b.oddTwice(a) {
		fees = chanceFees
	}
	least := min(b.Stake, fees*b.finedBy(e, a).ValidatorFee)
	if a.Round != RoundFirst || a.Seat != 0 {
		return least
	}
	forPrice, forRisk, ok := b.deterrents(e)
	if !ok {
		return b.Stake
	}
	return min(b.Stake, max(least, forPrice+forRisk))
}

// ends returns the judged result under RulesRepeat if it did not hit a limit.
func (b *Build) ends() (ID, bool) {
	if !b.Rules.Has(RuleOddResultFined) {
		return ID{}, false
	}
	judged, ok := b.judged()
	return judged, ok && !b.limits(judged)
}

// judged is the result for which a panel decided, in a build or a challenge.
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

// confirmed says that others have the delivered result too: all first results are
// alike, or a panel decided for it. If nobody could deliver it, the result that should
// have been delivered counts.
func (b *Build) confirmed() bool {
	if b.Sampling == SampledOut || b.Delivered == (ID{}) {
		return false
	}
	_, judged := b.judged()
	return judged || alike(b.parties())
}

// wages is what the builder earns under RulesRepeat. If its run hit a limit it earns
// and owes nothing, unless the build is judged to run into its limits. A confirmed
// result is paid even if nobody could store it.
func (b *Build) wages(e *Env, a *Attempt) escrow.Credits {
	right := a.Result() == b.Delivered || a.limited() && b.limits(b.Delivered)
	switch b.Verdict {
	case Agreed, Unsampled:
		return b.earned(e, a)
	case Judged, Failed:
		if right && b.confirmed() {
			return b.earned(e, a)
		}
		return b.owedAtLimit(e, a)
	case NonDeterministic, EnvironmentDependent:
		if b.Delivers && (right || b.displaced(a)) && b.seenElsewhere(a) && !b.skimps(a) {
			return b.bidPrice(e)
		}
	}
	return 0
}

// limits says that a result hit a limit.
func (b *Build) limits(result ID) bool {
	for i := range b.Attempts {
		if a := &b.Attempts[i]; a.limited() && a.Result() == result {
			return true
		}
	}
	return false
}

// seenElsewhere says that some other worker's run, in any round, had the same shape as
// this one. A test that fails at random changes the shape on every machine now and
// then, so one match is enough.
func (b *Build) seenElsewhere(a *Attempt) bool {
	for i := range b.Attempts {
		o := &b.Attempts[i]
		if o.Worker != a.Worker && o.State == AttemptOpened && o.Opening.Summary.Shape == a.Opening.Summary.Shape {
			return true
		}
	}
	return false
}

// losses is what workers lose of their stake, by index of the attempt: all of it, or a
// fine.
func (b *Build) losses(e *Env) map[int]escrow.Credits {
	out := map[int]escrow.Credits{}
	judged, ends := b.ends() // computed once, because there may be thousands of attempts
	confirmed := b.confirmedOdd(judged)
	for i := range b.Attempts {
		a := &b.Attempts[i]
		if a.Slashed {
			out[i] = b.Stake
		} else if ends && !e.house() && a.Round != RoundRecheck && a.strays(judged) && !a.among(confirmed) && !b.onlyWarm(a) {
			switch fine := b.fine(e, a); {
			case b.uncontradicted(a, judged):
				out[i] = 0 // it earns no fee either
			case fine > 0 && b.KindOf(a) != "":
				out[i] = min(b.Stake, fine+b.kindCosts(e, a))
			case fine > 0:
				out[i] = fine
			}
		}
	}
	b.shareDispute(e, out)
	b.spareWarm(e, out)
	b.fineLacking(e, out)
	return out
}
