package build

import (
	"fmt"
	"slices"

	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// This file has the rules for disputes under RulesRepeat and later versions of the rules. They decide who is slashed, who is fined for
// a differing result, and which failed runs cost nothing. docs/spec/PROTOCOL.md, section 8.1, gives the reasons and the probabilities.

// RecheckRuns is the maximum number of runs in a recheck, in which a worker repeats a disputed build. If a run differs from the
// worker's first result, the worker stops and commits to the new result. A wrong result is slashed only if the worker repeats it, so
// three runs protect honest workers: a race condition that shows in one run of eight will hardly ever show three more times in a row.
const RecheckRuns = 3

// rechecks returns the maximum number of runs for one worker in a round.
func (b *Build) rechecks(round Round) int {
	if b.Rules.Has(RuleGuiltNeedsRepeat) && round == RoundRecheck {
		return RecheckRuns
	}
	return 1
}

// Runs returns the maximum number of runs if the attempt is a recheck, and 0 otherwise.
func (b *Build) Runs(a *Attempt) uint32 {
	if a.Round != RoundRecheck {
		return 0
	}
	return uint32(b.rechecks(a.Round))
}

// limited reports whether the run hit a time or memory limit. The result of such a run says nothing about the build.
func (a *Attempt) limited() bool {
	return a.State == AttemptOpened && a.Opening.Summary.Status.ResourceLimit()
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

// again returns the worker's recheck attempt if its result has been revealed, and otherwise nil.
func (b *Build) again(worker ID) *Attempt {
	for _, a := range b.Round(RoundRecheck) {
		if a.Worker == worker && a.State == AttemptOpened {
			return a
		}
	}
	return nil
}

// changes reports whether a worker's recheck differs from its first result, although neither run hit a limit. Then
// either the build is not deterministic, or the worker caused the difference.
func (b *Build) changes(a *Attempt) bool {
	r := b.again(a.Worker)
	return r != nil && a.State == AttemptOpened && r.Result() != a.Result() && !r.limited() && !a.limited()
}

// random reports whether the build seems non-deterministic: some worker's recheck differs from its own first result.
func (b *Build) random() bool { return slices.ContainsFunc(b.parties(), b.changes) }

// strays reports whether an attempt differs from the judged result without having hit a limit.
func (a *Attempt) strays(judged ID) bool {
	return a.State == AttemptOpened && !a.limited() && a.Result() != judged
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

// flaky returns the text for b.Reason if the build seems non-deterministic. The text counts the runs and the different
// results. For any other build, flaky returns `otherwise`.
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

// oddFees is the base fine for a validator or panel member whose result differs from the judged one, as a multiple of the validator
// fee. Build.oddFine may raise it. The fine is high enough that a worker loses money if it commits to a made-up result. It is low
// enough that an honest worker loses less than one fee on average, however flaky the build is (TestFineIsBearable).
const oddFees = 3

// fine returns the fine for a wrong result that does not lead to a slash. A builder pays twice the gain that a forger could
// expect, under the same probabilities that set the required stake. No fine exceeds b.Stake.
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

// ends returns the judged result, if that result's run ended without hitting a limit. Otherwise, and before RulesRepeat, it returns false.
func (b *Build) ends() (ID, bool) {
	if !b.Rules.Has(RuleOddResultFined) {
		return ID{}, false
	}
	judged, ok := b.judged()
	return judged, ok && !b.limits(judged)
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

// wages returns the builder's pay since RulesRepeat. A run that hit a limit earns nothing, unless the build is judged to exceed its limits.
// Such a builder owes nothing either, except a negative price (see owedAtLimit). A confirmed result is paid even if its upload failed.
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

// limits reports whether a result comes from a run that hit a time or memory limit.
func (b *Build) limits(result ID) bool {
	for i := range b.Attempts {
		if a := &b.Attempts[i]; a.limited() && a.Result() == result {
			return true
		}
	}
	return false
}

// seenElsewhere reports whether another worker, in any round, got a result of the same shape as a's: only file contents may differ.
// One match is enough. A flaky test can change the shape on any machine, so an honest builder may not match every worker.
func (b *Build) seenElsewhere(a *Attempt) bool {
	for i := range b.Attempts {
		o := &b.Attempts[i]
		if o.Worker != a.Worker && o.State == AttemptOpened && o.Opening.Summary.Shape == a.Opening.Summary.Shape {
			return true
		}
	}
	return false
}

// losses returns the stake that each worker loses to a slash or a fine, by the index of its attempt.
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
				out[i] = 0 // a zero entry takes no stake, but still denies the worker its fee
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
