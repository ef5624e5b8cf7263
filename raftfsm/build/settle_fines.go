package build

import (
	"slices"

	"gavel/raftfsm/auction"
	"gavel/raftfsm/draw"
	"gavel/raftfsm/escrow"
)

// Slashes and fines are computed here, and settle.go takes them. A fine follows from what the build pays (RuleFinesFollowPay).
// So no requester raises a fine for free by a declared size, a maximum price or a value at risk.
// docs/spec/PROTOCOL.md, 9.2, has the table.

const (
	// chanceFees is the fine for a fault that may be mere bad luck, as a multiple of the pay for one run. There are two
	// such faults: not finishing an assignment in a pool that pays by time, and a wrong result that another worker got too.
	//
	// The fine is kept low. With a value of 4, some workers in the model of internal/lab/attack would lose more than a tenth of
	// their earnings.
	chanceFees = 2
	// shutAskFees is the fine for an ask that is never revealed, as a multiple of a run's pay.
	shutAskFees = 4
	// riskTimes limits how much a high Terms.ValueAtRisk can add to a worker's fine. The addition is at most this
	// multiple of the build's budget.
	riskTimes = 8
)

// finesByTime reports whether the build's fines depend on the running time that is paid. That is so in a pool that pays by
// time, under RuleFinesFollowPay.
func (b *Build) finesByTime(e *Env) bool {
	return e.Pool.PaysByTime() && b.Rules.Has(RuleFinesFollowPay)
}

// fineParams returns the parameters from which the fines for attempt a are computed. Fines are multiples of the fees in
// these parameters. Normally the result is e.Params. If the build's fines depend on the running time, it is a copy in
// which the validator's fee and the upload fee equal the pay for a's run.
func (b *Build) fineParams(e *Env, a *Attempt) *Params {
	if !b.finesByTime(e) {
		return e.Params
	}
	own, fee := *e.Params, b.fee(e, a)
	own.ValidatorFee, own.UploadFee = fee, fee
	return &own
}

// resultSharedWithOther reports whether another worker got the same result as attempt a, in any round. It is always
// false before RuleFinesFollowPay.
//
// If two workers share a wrong result, the command is probably non-deterministic. Their fines are then lower, and the
// requester pays the rest of the dispute's cost. Accomplices can imitate such a command, but each of them is still
// fined and loses its fees.
func (b *Build) resultSharedWithOther(a *Attempt) bool {
	return b.Rules.Has(RuleFinesFollowPay) && slices.ContainsFunc(b.Attempts, func(o Attempt) bool {
		return o.Worker != a.Worker && o.State == AttemptOpened && o.Result() == a.Result()
	})
}

// lapseFine returns the fine for a worker that did not finish its assignment. Normally that is the highest fee that one
// run can earn, and twice as much for a recheck.
//
// If the build's fines depend on the running time, the normal fine is only an upper limit. The fine is then the larger
// of two amounts. One is twice the run's pay (chanceFees). The other is a validator's pay for the time that the other
// workers took. The second amount matters if the requester declared too short a time, which lowers the run's pay.
//
// Such a fine is 0 if the build ended because tools differ. It is also 0 if no result was revealed, unless the build
// was cancelled while it had a builder.
func (b *Build) lapseFine(e *Env, a *Attempt) escrow.Credits {
	maximum := e.mostFee(&b.Terms)
	if a.Round == RoundRecheck { // it stands for up to three runs
		maximum *= RecheckRuns - 1
	}
	if !b.finesByTime(e) {
		return maximum
	}
	r, rate := &e.Pool.Rate, e.Pool.Rate.ValidatorRate
	if a.Round == RoundFirst && a.Seat == 0 && e.Pool.Lane == LaneRate {
		rate = b.Share
	}
	if b.Verdict == Cancelled && b.Builder() != nil {
		a = b.Builder()
	} else if b.toolsDiffer() {
		return 0 // the run would have earned nothing
	} else if !slices.ContainsFunc(b.Attempts, func(o Attempt) bool { return o.State == AttemptOpened }) {
		return 0 // nobody knows how long the command takes, and the fault may be the build's
	}
	return min(maximum, max(chanceFees*b.runCost(e.Pool, rate, a), r.Cost(r.ValidatorRate, b.Terms.Size, median(b.timesOfOthers(e.Pool, a)))))
}

// fineLapses fines the workers that fell silent, in a build whose fines depend on the paid running time. That time is
// known only at the settlement, so these workers' stakes have stayed locked until now.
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

// deterrents returns the fine that makes forgery unprofitable, in two parts. forPrice is twice a forger's expected gain
// from the builder's price. forRisk is the amount that the value at risk adds. ok is false if no fine is high enough.
func (b *Build) deterrents(e *Env) (forPrice, forRisk escrow.Credits, ok bool) {
	m, k, a := b.peerDomains(), int(b.Terms.Validators), b.Builder()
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

// riskCharge returns an extra charge for a requester whose Terms.ValueAtRisk has raised a worker's fine. It considers
// the builder and the slashed workers. The charge raises the requester's total cost to an eighth (1/riskTimes) of the
// largest such loss. It is 0 before RuleFinesFollowPay.
//
// The fined worker may be honest: the requester's command can give different results by chance, or can recognise that
// worker's machine. The charge makes it costly to harm a worker in this way.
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

// RiskBudget returns the smallest budget at which a forger's fine covers the whole of t.ValueAtRisk. The fine in
// question is for a forger that backs down when it is asked to build again. That fine is limited to a multiple of the
// budget, so a smaller budget can lower it.
//
// The result is X·(4 − 2s)/(8s), where X is t.ValueAtRisk and s is the chance that the build is validated. The
// formula assumes the default values of Params.GammaPPM and Params.PMaxPPM.
func (t *Terms) RiskBudget() escrow.Credits {
	s := int64(t.stakedPPM())
	budget, err := t.ValueAtRisk.MulDivCeil(4*draw.PPM-2*s, riskTimes*s)
	if err != nil {
		return maxAmount
	}
	return min(budget, maxAmount)
}

// askForfeit returns the fine for a worker that never reveals its ask. Under RuleFinesFollowPay the fine is a multiple
// of a run's pay, but at most the full bond. In a rate pool a run counts as one core-second. Under older rules the fine
// is the full bond.
func (e *Env) askForfeit() escrow.Credits {
	switch {
	case !e.Rules.Has(RuleFinesFollowPay):
		return e.Pool.askStake()
	case e.Pool.Lane == LaneRate:
		return shutAskFees * e.Pool.Rate.ValidatorRate
	}
	return min(e.Pool.askStake(), shutAskFees*e.Params.ValidatorFee)
}

// losses returns the stake that each worker loses to a slash or a fine, by the index of its attempt.
func (b *Build) losses(e *Env) map[int]escrow.Credits {
	out := map[int]escrow.Credits{}
	judged, ends := b.judgedWithinLimits() // computed once, because there may be thousands of attempts
	confirmed := b.confirmedOdd(judged)
	for i := range b.Attempts {
		a := &b.Attempts[i]
		if a.Slashed {
			out[i] = b.Stake
		} else if ends && !e.house() && a.Round != RoundRecheck && a.strays(judged) && !a.hasResultIn(confirmed) && !b.onlyWarm(a) {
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

// oddFees is the base fine for a validator or panel member whose result differs from the judged one, as a multiple of the validator
// fee. Build.oddFine may raise it. The fine is high enough that a worker loses money if it commits to a made-up result. It is low
// enough that an honest worker loses less than one fee on average, however flaky the build is (TestFineIsBearable).
const oddFees = 3

// fine returns the fine for a wrong result, if the worker does not lose its whole stake for it. A validator or panel
// member pays a few times the validator's fee. A builder pays at least twice what a forger could expect to gain,
// computed with the same odds as the build's required stake. No fine exceeds b.Stake.
func (b *Build) fine(e *Env, a *Attempt) escrow.Credits {
	fees := b.oddFine()
	if b.resultSharedWithOther(a) {
		fees = chanceFees
	}
	least := min(b.Stake, fees*b.fineParams(e, a).ValidatorFee)
	if a.Round != RoundFirst || a.Seat != 0 {
		return least
	}
	forPrice, forRisk, ok := b.deterrents(e)
	if !ok {
		return b.Stake
	}
	return min(b.Stake, max(least, forPrice+forRisk))
}

// oddFine returns the base fine for a validator or panel member whose result differs from that of the other workers.
// The unit is the validator's fee.
//
// Under RuleFineGrowsWithValidators the fine grows with the number of validators. A worker that causes a dispute then
// pays at least as much for it as the requester does. shareDispute and kindCosts may raise the fine further.
func (b *Build) oddFine() escrow.Credits {
	if !b.Rules.Has(RuleFineGrowsWithValidators) {
		return oddFees
	}
	return max(oddFees, (3*escrow.Credits(b.Terms.Validators)+2)/2)
}

// shareDispute raises the fines in losses so that together they pay for the rechecks and a full panel. It applies since
// RulesGuarded, and not to a challenge. A single worker that starts a dispute then costs the requester nothing but
// time. A fine is not raised if another worker got the same result (see resultSharedWithOther).
func (b *Build) shareDispute(e *Env, losses map[int]escrow.Credits) {
	if !b.Rules.Has(RuleFinesPayDispute) || b.Contest != nil || len(losses) == 0 {
		return
	}
	n := escrow.Credits(len(losses))
	for i := range b.Attempts {
		if loss, ok := losses[i]; ok && !b.resultSharedWithOther(&b.Attempts[i]) {
			losses[i] = max(loss, min(b.Stake, (b.Terms.leastStake(b.fineParams(e, &b.Attempts[i]), b.Rules)+n-1)/n))
		}
	}
}

// stakeLosers locks stake at the last moment from the workers that are about to be fined, but had no stake locked for
// this build. It can do so only if a worker has the required stake free now. The fine then pays for the dispute, which
// the requester would otherwise pay for. It applies only under RuleSeatsLeaveHalf.
func (b *Build) stakeLosers(e *Env, losses map[int]escrow.Credits) {
	if !b.Rules.Has(RuleSeatsLeaveHalf) {
		return
	}
	b.Unstaked = slices.DeleteFunc(slices.Clone(b.Unstaked), func(i uint32) (staked bool) {
		a := &b.Attempts[i]
		if losses[int(i)] > 0 {
			a.Hold, staked = b.hold(e, a.Worker, seatRound(b.Attempts[:i], a.Worker, a.Round), "seat")
		}
		return staked
	})
}

// forfeitSilence fines a worker that did not answer in time. If the fine depends on the paid running time, as it can in
// a pool that pays by time, forfeitSilence does nothing and settle takes the fine later.
func (b *Build) forfeitSilence(e *Env, a *Attempt) {
	if !b.finesByTime(e) {
		b.fineLapse(e, a)
	}
}

// fineLapse fines a worker that did not finish its assignment, and releases the rest of the held stake.
func (b *Build) fineLapse(e *Env, a *Attempt) {
	if a.Round == RoundRecheck { // no stake is held for a recheck
		e.owe(a.Worker, b.lapseFine(e, a))
		return
	}
	fine := min(b.Stake, b.lapseFine(e, a))
	for i := range b.Attempts {
		if &b.Attempts[i] == a {
			b.oweIfUnstaked(e, i, due{amount: fine})
		}
	}
	b.post(e, &a.Hold, a.Worker, []due{{to: e.Treasury, amount: fine, purpose: "silence", round: a.Round}})
}
