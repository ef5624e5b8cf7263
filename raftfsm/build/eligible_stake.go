package build

import (
	"gavel/raftfsm/auction"
	"gavel/raftfsm/escrow"
)

// A worker needs enough stake to be eligible. A coalition must not be able to choose a build's validators by locking up the
// stake of all others. docs/spec/PROTOCOL.md, 7.1, has the reasons.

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

// stakeOf returns the stake that a worker could put up for a build.
type stakeOf func(w *Worker) escrow.Credits

// FreeStake is the stake that a worker can lock now.
func (e *Env) FreeStake(w *Worker) escrow.Credits {
	a, _ := e.Ledger.Account(w.ID)
	return a.Stake
}

// wholeStake is the stake that a worker could lock after its other work is done.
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

// accepts is the largest stake that a worker puts at risk for one build.
func (e *Env) accepts(worker ID) escrow.Credits {
	if !e.Rules.Has(RuleStakeLimit) || e.Accepts == nil {
		return escrow.MaxCredits
	}
	return e.Accepts(worker)
}

// requiredStake checks that n domains suffice and returns S. It computes the odds for
// n−1 domains, because the winner's own validates nothing.
func (e *Env) requiredStake(rules Rules, t *Terms, n int, by margin) (escrow.Credits, Outcome) {
	return e.stakeAmong(rules, t, n, auction.Colluders(uint64(e.Params.GammaPPM), n-1), by)
}

// stakeAmong is requiredStake if c of the n−1 domains collude.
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

// leastStake is what rechecks and a full panel cost. Every fine is at most S, so with a smaller
// stake the requester would pay for a forger's dispute.
func (t *Terms) leastStake(p *Params, rules Rules) escrow.Credits {
	if !rules.Has(RuleLeastStake) {
		return 0
	}
	return escrow.Credits(t.Validators+1)*p.ValidatorFee + t.panelFees(p)
}

// panelFees is what a panel of 2k+1 seats earns.
func (t *Terms) panelFees(p *Params) escrow.Credits {
	b := Build{Terms: *t}
	return escrow.Credits(b.fullPanel()) * b.seatRuns(RoundPanel, 1) * p.ValidatorFee
}
