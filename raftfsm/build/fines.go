package build

import (
	"slices"

	"gavel/raftfsm/auction"
	"gavel/raftfsm/draw"
	"gavel/raftfsm/escrow"
)

// This file has RuleFinesFollowPay: a fine follows from what the build pays, so no requester raises a fine for free
// by a declared size, a maximum price or a value at risk. docs/spec/PROTOCOL.md, 9.2, has the table.

const (
	// chanceFees is what bad luck costs, as a multiple of a run's pay: a lapse in a rate pool, or an odd result that
	// another worker had too. With 4, some workers in lab/attack's model lose more than a tenth of their earnings.
	chanceFees = 2
	// shutAskFees is what an ask that stays shut costs, likewise.
	shutAskFees = 4
	// riskTimes is how many times the requester's bill the value at risk may add to a fine.
	riskTimes = 8
)

// finesByTime says that the build's fines are computed from the paid time.
func (b *Build) finesByTime(e *Env) bool {
	return e.Pool.Lane == LaneRate && b.Rules.Has(RuleFinesFollowPay)
}

// finedBy returns the parameters whose fees set the fines of an attempt.
func (b *Build) finedBy(e *Env, a *Attempt) *Params {
	if !b.finesByTime(e) {
		return e.Params
	}
	own, fee := *e.Params, b.fee(e, a)
	own.ValidatorFee, own.UploadFee = fee, fee
	return &own
}

// oddTwice says that another worker had an attempt's result too, in any round. A flaky command mostly leaves that
// record, and its requester pays the rest of the dispute. Accomplices who imitate it each lose a fine and their fees.
func (b *Build) oddTwice(a *Attempt) bool {
	return b.Rules.Has(RuleFinesFollowPay) && slices.ContainsFunc(b.Attempts, func(o Attempt) bool {
		return o.Worker != a.Worker && o.State == AttemptOpened && o.Result() == a.Result()
	})
}

// lapseFine is what it costs to leave a run. By time that is a multiple of the run's pay, and at least the validators'
// rate for the time that others took: a run whose declaration is too short may be paid for less.
func (b *Build) lapseFine(e *Env, a *Attempt) escrow.Credits {
	most := e.mostFee(&b.Terms)
	if a.Round == RoundRecheck { // it stands for up to three runs
		most *= RecheckRuns - 1
	}
	if !b.finesByTime(e) {
		return most
	}
	r, rate := &e.Pool.Rate, e.Pool.Rate.ValidatorRate
	if a.Round == RoundFirst && a.Seat == 0 {
		rate = b.Share
	}
	if b.Verdict == Cancelled && b.Builder() != nil {
		a = b.Builder()
	} else if b.toolsDiffer() {
		return 0 // the run would have earned nothing
	} else if !slices.ContainsFunc(b.Attempts, func(o Attempt) bool { return o.State == AttemptOpened }) {
		return 0 // nobody knows how long the command takes, and the fault may be the build's
	}
	return min(most, max(chanceFees*b.runCost(e.Pool, rate, a), r.Cost(r.ValidatorRate, b.Terms.Size, median(b.reports(e.Pool, a)))))
}

// fineLapses takes the fines that have waited for the paid time. Their stakes are still held.
func (b *Build) fineLapses(e *Env) {
	if !b.finesByTime(e) {
		return
	}
	for i := range b.Attempts {
		if a := &b.Attempts[i]; a.State == AttemptSilent {
			b.fineLapse(e, a)
		}
	}
}

// deterrents returns twice what a forger could expect to gain by the builder's price, and what the value at risk adds
// to that. ok is false if no fine is high enough.
func (b *Build) deterrents(e *Env) (forPrice, forRisk escrow.Credits, ok bool) {
	m, k, a := b.others(), int(b.Terms.Validators), b.Builder()
	price := max(0, b.earned(e, a), b.bidPrice(e))
	with := func(risk escrow.Credits) (escrow.Credits, error) {
		return auction.Deterrent(m, b.colluders(e), k, auction.PanelSize(m, k), price, risk, b.Terms.stakedPPM())
	}
	all, err := with(b.Terms.ValueAtRisk)
	if err != nil {
		return 0, 0, false
	}
	forPrice, err = with(0)
	must(err) // it is the smaller amount
	forRisk = all - forPrice
	if b.Rules.Has(RuleFinesFollowPay) {
		forRisk = min(forRisk, riskTimes*b.Terms.Budget)
	}
	return forPrice, forRisk, true
}

// riskCharge raises the requester's bill to a share of what its value at risk has cost the builder, or a slashed
// worker. That worker may be honest: the requester's command can differ by chance, or recognise a machine.
func (b *Build) riskCharge(e *Env, losses map[int]escrow.Credits) escrow.Credits {
	if !b.Rules.Has(RuleFinesFollowPay) || b.Terms.ValueAtRisk == 0 {
		return 0
	}
	var lost escrow.Credits
	for i := range b.Attempts {
		if a := &b.Attempts[i]; a.Slashed || a == b.Builder() && !a.limited() {
			lost = max(lost, losses[i])
		}
	}
	if lost == 0 {
		return 0
	}
	_, forRisk, _ := b.deterrents(e)
	return max(0, min(lost, forRisk)/riskTimes-(b.Terms.Budget-b.leftover(e)))
}

// RiskBudget is the budget that buys the whole fine for the value at risk X, with the default γ and p_max: an eighth
// of X·(4 − 2s)/s at the sampling rate s. With a smaller budget a forger that backs down may be fined less.
func (t *Terms) RiskBudget() escrow.Credits {
	s := int64(t.stakedPPM())
	budget, err := t.ValueAtRisk.MulDivCeil(4*draw.PPM-2*s, riskTimes*s)
	if err != nil {
		return maxAmount
	}
	return min(budget, maxAmount)
}

// askForfeit is what a worker loses that never opens its ask. In a rate pool a run counts as one core-second.
func (e *Env) askForfeit() escrow.Credits {
	switch {
	case !e.Rules.Has(RuleFinesFollowPay):
		return e.Pool.askStake()
	case e.Pool.Lane == LaneRate:
		return shutAskFees * e.Pool.Rate.ValidatorRate
	}
	return min(e.Pool.askStake(), shutAskFees*e.Params.ValidatorFee)
}
