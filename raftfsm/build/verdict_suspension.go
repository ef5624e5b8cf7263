package build

import (
	"slices"

	"gavel/raftfsm/wire"
)

// A private pool has no stake, so a worker that sends wrong results loses its work instead (RuleSuspension).
// docs/spec/PROTOCOL.md, 8.5, has the odds for an honest worker.

// These are the penalty points that a build in a private pool can give a worker.
const (
	// SuspensionPoints is the number of penalty points at which a worker is suspended. A guilty verdict gives that many at
	// once.
	SuspensionPoints = 25
	// pointsRepeated is the penalty for an outvoted result that the worker repeated in its recheck. That hardly ever
	// happens by chance.
	pointsRepeated = 10
	// pointsOutvoted is the penalty for any other outvoted result, usually one that the worker did not repeat. With a flaky
	// build, an honest worker has such a result in about one of 15 builds.
	pointsOutvoted = 3
	// pointsConfirmed takes one penalty point away from a worker whose result other workers have confirmed. So the points
	// that an honest worker gets by bad luck do not add up over time.
	pointsConfirmed = -1
)

// Reinstate is the admin's command that ends a worker's suspension and clears its penalty points.
type Reinstate struct{ Worker ID }

// Code encodes or decodes the value in its canonical form.
func (m *Reinstate) Code(c *wire.Coder) { c.Bytes32(&m.Worker) }

// Points reports the penalty points that a settled build of a private pool gives to its workers. It calls the function
// `add` with a worker and its points. If b is a challenge of an earlier build, the argument `challenged` is that build,
// or nil if the farm state no longer has it.
func (b *Build) Points(challenged *Build, add func(worker ID, points int)) {
	for i := range b.Attempts {
		if a := &b.Attempts[i]; a.Slashed {
			add(a.Worker, SuspensionPoints)
		}
	}
	right := b.Delivered
	switch b.Verdict {
	case Agreed, Judged:
	case Upheld, Refuted:
		right, _ = b.judged()
	default:
		return
	}
	votes := b.votes()
	if b.isLimitResult(right) || slices.ContainsFunc(votes, func(a *Attempt) bool { return a.Result() == right && b.recheckDiffers(a) }) {
		return // the judged result itself depends on chance
	}
	trusted := 0
	for _, a := range votes {
		if a.Result() == right && !slices.Contains(b.Suspended, a.Worker) {
			trusted++
		}
	}
	guilt := SuspensionPoints
	for _, a := range votes {
		switch {
		case a.Result() == right:
			add(a.Worker, pointsConfirmed)
		case b.onlyWarm(a): // the requester may have spoiled its cache
		case trusted < 2: // or a forger and its suspended accomplice could have the honest workers suspended
		case b.sharedDissent(a): // the result may depend on the machine
		case b.repeated(a) && !b.rowDigestsConflict(right):
			add(a.Worker, pointsRepeated)
		default:
			add(a.Worker, pointsOutvoted)
			guilt = pointsRepeated // only a unanimous panel finds guilty
		}
	}
	if b.Verdict == Refuted && challenged != nil && !challenged.isLimitResult(challenged.Delivered) {
		for _, i := range challenged.Agreeing() {
			if a := &challenged.Attempts[i]; !challenged.onlyWarm(a) {
				add(a.Worker, guilt)
			}
		}
	}
}

// sharedDissent reports whether a's outvoted result gives no points, because it may be right for some of the pool's machines.
// That needs two workers with the result that are not suspended and did not change it in a recheck. It holds only under
// RuleSharedDissent, and only if a majority has decided without a panel of three.
func (b *Build) sharedDissent(a *Attempt) bool {
	if !b.Rules.Has(RuleSharedDissent) || b.Contest != nil || b.panelAnswers() >= leastPanel {
		return false
	}
	sharing := slices.DeleteFunc(b.votes(), func(o *Attempt) bool {
		return o.Result() != a.Result() || b.recheckDiffers(o) || slices.Contains(b.Suspended, o.Worker)
	})
	return len(sharing) >= 2 && slices.Contains(sharing, a)
}

// suspended reports whether a worker is currently suspended from the pool's work.
func (e *Env) suspended(worker ID) bool {
	return e.house() && e.Suspended != nil && e.Suspended(worker)
}

// noteSuspended records which of the eligible workers are suspended.
func (b *Build) noteSuspended(e *Env) {
	b.Suspended = nil
	for _, c := range b.Eligible {
		if b.Rules.Has(RuleSuspension) && e.suspended(c.Worker) {
			b.Suspended = append(b.Suspended, c.Worker)
		}
	}
}

// wasSuspended reports whether a worker was suspended when the build's eligible workers were fixed. Such a worker builds,
// validates or breaks a tie only if no other worker can.
func (b *Build) wasSuspended(c Candidate) bool { return slices.Contains(b.Suspended, c.Worker) }

// lastResort reports whether a suspended worker may join the panel. It may if the results so far have no majority, and
// the panel is still empty. The worker is then the panel's only member, and a panel of one finds nobody guilty.
func (b *Build) lastResort(e *Env) bool { return len(b.Round(RoundPanel)) == 0 && b.breaksTie(e, 1) }
