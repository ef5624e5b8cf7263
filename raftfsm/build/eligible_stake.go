package build

import (
	"gavel/raftfsm/auction"
	"gavel/raftfsm/escrow"
)

// A worker needs enough stake to be eligible. A coalition must not be able to choose a build's validators by locking up the
// stake of all others. docs/spec/PROTOCOL.md, 7.1, has the reasons.

// stakeAt returns the function that measures a worker's stake when the build's eligible workers are fixed. Since
// RulesSecured it includes stake that is locked for other builds. Otherwise rivals could lock a worker's stake just to
// exclude that worker.
func (b *Build) stakeAt(e *Env) stakeOf {
	if b.Rules.Has(RuleHeldStakeCounts) {
		return e.wholeStake
	}
	return e.FreeStake
}

// margin selects how high a build's required stake is. With fullMargin, a forger's expected loss is twice its expected
// gain. With noMargin, the loss is only just above the gain.
type margin bool

const (
	fullMargin margin = true  // twice the gain
	noMargin   margin = false // just above it
)

// field returns the eligible workers for a build that the farm has already accepted.
//
// The fewer operators a pool has, the more stake a build requires. So if operators have left since the submission, too
// few of the remaining workers may have that stake. Since RulesGuarded the build then requires only the lowest stake at
// which forging is still a loss.
func (b *Build) field(e *Env, stake stakeOf) (Field, Outcome) {
	f, out := e.fieldUnder(b.Rules, b.Profile, &b.Terms, b.Requester, b.Operator, stake, fullMargin)
	if out.Code == CodeTooFew && b.Rules.Has(RuleHalfStake) {
		return e.fieldUnder(b.Rules, b.Profile, &b.Terms, b.Requester, b.Operator, stake, noMargin)
	}
	return f, out
}

// tooFewHaveStake reports whether a build must be refused because too many independent parties lack the stake that it
// requires. It applies only if t.ValueAtRisk is set. The argument `able` counts the parties that could serve the build
// if stake were ignored, and `domains` counts those that also have the stake.
//
// The build is refused if the share without the stake exceeds the share that is assumed to collude (Params.GammaPPM).
// Colluders could then make up too much of the rest. A smaller share is tolerated, so that colluders cannot block the
// build by withdrawing their stake.
func (e *Env) tooFewHaveStake(t *Terms, domains, able int) bool {
	return t.ValueAtRisk > 0 && int64(able-domains)*auction.PPM > int64(e.Params.GammaPPM)*int64(able)
}

// stakeOf is a function that returns the stake that a worker could lock for a build.
type stakeOf func(w *Worker) escrow.Credits

// FreeStake is the stake that a worker can lock now.
func (e *Env) FreeStake(w *Worker) escrow.Credits {
	a, _ := e.Ledger.Account(w.ID)
	return a.Stake
}

// wholeStake returns the stake that a worker could lock once its other work is done.
func (e *Env) wholeStake(w *Worker) escrow.Credits {
	a, _ := e.Ledger.Account(w.ID)
	whole := a.Stake + a.Held - e.Unbonding(w.ID)
	if e.PayingOut != nil {
		whole -= e.PayingOut(w.ID)
	}
	if e.Owed != nil {
		whole -= e.Owed(w.ID)
	}
	return whole
}

// stakeLimit returns the largest stake that a worker is willing to put at risk for one build.
func (e *Env) stakeLimit(worker ID) escrow.Credits {
	if !e.Rules.Has(RuleStakeLimit) || e.Accepts == nil {
		return escrow.MaxCredits
	}
	return e.Accepts(worker)
}

// requiredStake checks that n independent parties (domains) are enough for a build, and returns the stake that the
// build requires. It computes the odds of collusion for n−1 parties, because the builder's own party does not
// validate.
func (e *Env) requiredStake(rules Rules, t *Terms, n int, by margin) (escrow.Credits, Outcome) {
	return e.stakeAmong(rules, t, n, auction.Colluders(uint64(e.Params.GammaPPM), n-1), by)
}

// stakeAmong checks that n independent parties are enough for a build, and returns the stake that the build requires.
// It assumes that c of the n−1 parties other than the builder's collude.
func (e *Env) stakeAmong(rules Rules, t *Terms, n, c int, by margin) (escrow.Credits, Outcome) {
	k := int(t.Validators)
	if e.house() {
		if n < 1+k {
			return 0, Refuse(CodeTooFew, "too few independent validators: %d %ss can serve this build, but a builder and %d validators need at least %d; lower --validators or start more workers", n, e.Pool.Domain, k, 1+k)
		}
		return 0, Outcome{}
	}
	if n < 1+k+3 {
		return 0, Refuse(CodeTooFew, "too few independent validators: %d %ss can serve this build, but a builder, %d validators and a panel of 3 need at least %d; lower --validators or start more workers", n, e.Pool.Domain, k, 1+k+3)
	}
	m := n - 1
	if !auction.AcceptableOdds(c, k, m, uint64(e.Params.PMaxPPM)) {
		return 0, Refuse(CodeTooFew, "too few independent validators: if %d of %d %ss collude, the chance that all %d validators collude is above %s %%; ask for more validators or start more workers", c, m, e.Pool.Domain, k, percent(e.Params.PMaxPPM))
	}
	s, err := auction.Stake(m, c, k, auction.PanelSize(m, k), t.Reserve+e.drawnPrice(rules), t.ValueAtRisk, t.stakedPPM())
	if err != nil {
		return 0, Refuse(CodeRefused, "no stake is large enough for these build terms: %v", err)
	}
	if by == noMargin {
		s = max(t.Reserve+e.drawnPrice(rules), min(s, s/2+1))
	}
	return max(s, t.leastStake(e.Params, rules)), Outcome{}
}

// leastStake returns the minimum stake for a build, which is the cost of the rechecks and a full panel. No fine exceeds
// the stake, so with a smaller stake the requester would pay for a dispute that a forger caused. The minimum is 0
// before RuleLeastStake.
func (t *Terms) leastStake(p *Params, rules Rules) escrow.Credits {
	if !rules.Has(RuleLeastStake) {
		return 0
	}
	return escrow.Credits(t.Validators+1)*p.ValidatorFee + t.panelFees(p)
}

// panelFees returns the total fees of a full panel, which has 2k+1 members for a build with k validators.
func (t *Terms) panelFees(p *Params) escrow.Credits {
	b := Build{Terms: *t}
	return escrow.Credits(b.fullPanel()) * b.seatRuns(RoundPanel, 1) * p.ValidatorFee
}
