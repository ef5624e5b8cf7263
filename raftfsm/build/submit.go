package build

import "gavel/raftfsm/escrow"

// A submission is checked before anything is stored. An accepted build gets its record and its escrow, and waits in the queue.

// Acceptable checks a submission. If the submission is refused, the outcome says why.
func Acceptable(e *Env, requester ID, operator string, t *Terms) Outcome {
	if out := e.checkTerms(t); out.Code != Done {
		return out
	}
	a, ok := e.Ledger.Account(requester)
	if !ok {
		return Refuse(CodeUnknownAccount, "the requester has no account")
	}
	if a.Available < t.Budget+t.Priority && needOf(e.Rules, t) != (Need{}) { // report missing machines first: credits would not help
		if _, out := e.Field(t, requester, operator, anyStake); out.Code == CodeTooFew && e.waitForWorkersMillis(t, operator, out) == 0 {
			return out
		}
	}
	if need := t.Budget + t.Priority; a.Available < need && e.Rules.Has(RuleFinesFollowPay) && t.ValueAtRisk > 0 && t.Budget == t.RiskBudget() {
		if _, out := e.Field(t, requester, operator, e.wholeStake); out.Code != Done { // report missing workers first: credits would not help
			return out
		}
		return Refuse(CodeFunds, "the balance of %s credits does not cover the %s that a build with a value at risk of %s may cost: lower --value-at-risk or add credits", a.Available, need, t.ValueAtRisk)
	} else if a.Available < need && e.Pool.PaysByTime() {
		return Refuse(CodeFunds, "the balance of %s credits does not cover the %s that a build of this size may cost: declare a smaller size or add credits", a.Available, need)
	} else if a.Available < need {
		return Refuse(CodeFunds, "the balance of %s credits does not cover the %s that this build may cost (maximum price %s, plus fees): lower --max-price or add credits", a.Available, need, t.Reserve)
	}
	out := e.servable(t, requester, operator)
	if e.waitForWorkersMillis(t, operator, out) > 0 {
		return Outcome{}
	}
	return out
}

// checkTerms makes those checks of a submission that depend neither on the requester nor on the workers.
func (e *Env) checkTerms(t *Terms) Outcome {
	if err := t.validateUnder(e.Rules, e.Params, e.Pool); err != nil {
		return Refuse(CodeRefused, "%v", err)
	}
	if t.DeadlineMillis <= e.Now || t.DeadlineMillis > e.Now+e.Params.MaxDeadlineMillis {
		return Refuse(CodeStale, "the deadline is %d ms away in farm time, want 1 to %d", t.DeadlineMillis-e.Now, e.Params.MaxDeadlineMillis)
	}
	if e.Pool.Lane == LaneBatch && t.DeadlineMillis < e.Now+e.Pool.Batch.EpochMillis {
		return Refuse(CodeRefused, "the deadline is %d ms ahead, but an epoch of pool %q takes %d ms: set the deadline at least one epoch ahead", t.DeadlineMillis-e.Now, e.Pool.Name, e.Pool.Batch.EpochMillis)
	}
	return Outcome{}
}

// Take creates a build from a submission that has passed Acceptable, and funds the build's escrow. sequence is the
// build's position among all submissions.
func Take(e *Env, requester ID, operator string, request [16]byte, t *Terms, sequence uint64) *Build {
	b := &Build{
		ID: BuildID(e.Cluster, requester, request, t), Requester: requester, Operator: operator, Request: request,
		Terms: *t, Rules: e.Rules, LeaseMillis: e.LeaseMillis, Prices: e.Prices, Profile: e.Profile, Sequence: sequence, State: Queued, SubmittedAt: e.Now, Deadline: t.DeadlineMillis,
	}
	b.lockEscrow(e)
	b.awardNamed(e)
	b.awaitWorkers(e)
	return b
}

// lockEscrow opens the build's escrow account, and moves the budget and the priority fee into it.
func (b *Build) lockEscrow(e *Env) {
	esc := EscrowID(b.ID)
	must(e.Ledger.Open(esc, escrow.Escrow, ""))
	if amount := b.Terms.Budget + b.Terms.Priority; amount > 0 {
		id := b.transfer(e, b.Requester, due{to: esc, amount: amount, purpose: "escrow"})
		must(e.Ledger.Retire(id)) // the ledger need not remember the id to refuse a repeat, because each build is created only once
	}
}
