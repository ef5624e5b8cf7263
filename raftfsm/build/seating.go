package build

import (
	"slices"

	"gavel/raftfsm/auction"
)

// This file keeps a coalition from choosing a build's validators by locking up the stake of all
// others, since RulesSecured. docs/spec/PROTOCOL.md, 7.1, has the reasons.

// stakeAt is what counts as a worker's stake when the build's eligible workers are fixed. What is
// locked elsewhere counts since RulesSecured: others could lock it for that reason alone.
func (b *Build) stakeAt(e *Env) stakeOf {
	if b.Rules.Has(RuleHeldStakeCounts) {
		return e.wholeStake
	}
	return e.FreeStake
}

// margin says by how much a forger's expected loss exceeds its expected gain.
type margin bool

const (
	fullMargin margin = true  // twice the gain
	noMargin   margin = false // just above it
)

// field is the field of a build that the farm has taken. Operators that step back raise S, perhaps above
// what the others have. Since RulesGuarded the build then goes on with the least S at which forging is a loss.
func (b *Build) field(e *Env, stake stakeOf) (Field, Outcome) {
	f, out := e.fieldUnder(b.Rules, b.Profile, &b.Terms, b.Requester, b.Operator, stake, fullMargin)
	if out.Code == CodeTooFew && b.Rules.Has(RuleHalfStake) {
		return e.fieldUnder(b.Rules, b.Profile, &b.Terms, b.Requester, b.Operator, stake, noMargin)
	}
	return f, out
}

// fewHave says that more than the share γ of the domains lack the stake for a build with a value at
// risk. Those who have it could then be the colluders alone. If only they lack it, the build goes on.
func (e *Env) fewHave(t *Terms, domains, able int) bool {
	return t.ValueAtRisk > 0 && int64(able-domains)*auction.PPM > int64(e.Params.GammaPPM)*int64(able)
}

// seatUnstaked seats a drawn worker although its stake is held elsewhere. It has the stake, and would
// otherwise make room for whoever holds it. What it loses here it owes.
func (b *Build) seatUnstaked(e *Env, w *Worker) bool {
	if !b.Rules.Has(RuleHeldStakeCounts) || e.wholeStake(w) < b.Stake {
		return false
	}
	b.Unstaked = append(b.Unstaked, uint32(len(b.Attempts)))
	return true
}

// owes notes what a worker that sits without a stake has lost. Its next free stake pays it.
func (b *Build) owes(e *Env, at int, d due) {
	if slices.Contains(b.Unstaked, uint32(at)) {
		e.owe(b.Attempts[at].Worker, d.amount)
	}
}
