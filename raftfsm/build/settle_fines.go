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
	// chanceFees is the fine for a fault that may be bad luck, as a multiple of a run's pay. Such faults are an unfinished
	// assignment in a rate pool, and a wrong result that another worker got too. With a value of 4, some workers in
	// lab/attack's model would lose more than a tenth of their earnings.
	chanceFees = 2
	// shutAskFees is the fine for an ask that is never revealed, as a multiple of a run's pay.
	shutAskFees = 4
	// riskTimes limits how much the value at risk may add to a fine, as a multiple of the amount that the requester pays
	// for the build.
	riskTimes = 8
)

// finesByTime reports whether the build's fines depend on the running time that is paid. That is so in a rate pool
// under RuleFinesFollowPay.
func (b *Build) finesByTime(e *Env) bool {
	return e.Pool.Lane == LaneRate && b.Rules.Has(RuleFinesFollowPay)
}

// fineParams returns the parameters whose fees determine the fines for an attempt. If fines depend on the running time,
// these fees are the pay for the attempt's own run.
func (b *Build) fineParams(e *Env, a *Attempt) *Params {
	if !b.finesByTime(e) {
		return e.Params
	}
	own, fee := *e.Params, b.fee(e, a)
	own.ValidatorFee, own.UploadFee = fee, fee
	return &own
}

// resultSharedWithOther reports whether another worker got the same result as attempt a, in any round. For a wrong
// result this usually means that the command is flaky, so the requester pays the rest of the dispute. Accomplices who
// imitate a flaky command still each lose a fine and their fees. The result is false before RuleFinesFollowPay.
func (b *Build) resultSharedWithOther(a *Attempt) bool {
	return b.Rules.Has(RuleFinesFollowPay) && slices.ContainsFunc(b.Attempts, func(o Attempt) bool {
		return o.Worker != a.Worker && o.State == AttemptOpened && o.Result() == a.Result()
	})
}

// lapseFine returns the fine for not finishing an assignment. It is normally the highest fee for the run. If fines
// depend on the running time, it is a multiple of the run's pay. It is then at least the validators' rate for the time
// that other workers took, because a run with too short a declared time may be paid less.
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
	return min(most, max(chanceFees*b.runCost(e.Pool, rate, a), r.Cost(r.ValidatorRate, b.Terms.Size, median(b.timesOfOthers(e.Pool, a)))))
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

// riskCharge returns an extra charge to the requester if its value at risk has raised the loss of the builder or of a
// slashed worker. The charge brings the requester's total cost up to a fixed share of that loss. The reason is that the
// worker may be honest: the requester's command can differ by chance, or recognise a machine. There is no such charge
// before RuleFinesFollowPay.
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

// RiskBudget returns the budget that is needed for a forger's fine to cover the whole value at risk X. With the default
// γ and p_max, that is an eighth of X·(4 − 2s)/s at the sampling rate s. With a smaller budget, a forger that does
// not repeat its forged result may be fined less.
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

// fine returns the fine for a wrong result that does not lead to a slash. A builder pays twice the gain that a forger could
// expect, under the same probabilities that set the required stake. No fine exceeds b.Stake.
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

// oddFine returns the base fine for a validator or panel member whose result other workers do not share, as a multiple
// of the validator's fee. Under RuleFineGrowsWithValidators it grows with the number of validators, so that a dispute
// costs the worker that caused it at least as much as it costs the requester. shareDispute and kindCosts may raise the
// fine further.
func (b *Build) oddFine() escrow.Credits {
	if !b.Rules.Has(RuleFineGrowsWithValidators) {
		return oddFees
	}
	return max(oddFees, (3*escrow.Credits(b.Terms.Validators)+2)/2)
}

// shareDispute raises the fines in losses so that together they pay for the rechecks and a full panel. It applies since
// RulesGuarded. A single worker that starts a dispute then costs the requester nothing but time.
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

// stakeLosers locks the required stake of the workers that are fined but had no stake locked for this build, if they
// have it free now. Their fines then pay for the dispute, which the requester would otherwise pay. It applies only
// under RuleSeatsLeaveHalf.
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
// a rate pool, forfeitSilence does nothing and settle takes the fine later.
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
