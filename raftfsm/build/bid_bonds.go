package build

import "gavel/raftfsm/escrow"

// A worker can bid and ask while its stake is held elsewhere. Otherwise a stranger's auction could hold the free stake of all
// honest workers, and a coalition would bid alone. Rules older than RulesGuarded hold a bond for each bid.
// docs/spec/PROTOCOL.md, 7.2 and 10.3, has the reasons.

// Bond returns how much of a worker's free stake a bid for the build locks.
func (b *Build) Bond() escrow.Credits {
	if b.Rules.Has(RuleBidHoldsNothing) {
		return 0
	}
	return b.Stake
}

// bidBond checks that a bidder has the stake that the build requires. If the build's rules demand a bond, it also locks
// that stake and returns the hold.
func (b *Build) bidBond(e *Env, w *Worker) (escrow.TransferID, Outcome) {
	if b.Rules.Has(RuleBidHoldsNothing) {
		if has := e.wholeStake(w); has < b.Stake {
			return noHold, Refuse(CodeStakeShort, "the build needs a stake of %s credits, but the worker has %s", b.Stake, max(0, has))
		}
		return noHold, Outcome{}
	}
	bond, ok := b.hold(e, w.ID, uint64(b.AuctionNumber), "bond")
	if !ok {
		return noHold, Refuse(CodeStakeShort, "a bond of %s credits is needed, but the free stake is %s", b.Stake, e.FreeStake(w))
	}
	return bond, Outcome{}
}

// forfeitBid fines a bidder that has not revealed its bid. The fine equals that for revealing at the last moment.
// Before RuleFinesFollowPay it is the build's whole required stake. If the bidder's free stake is below the required
// stake, the fine becomes a debt. So does the part of the fine that exceeds the required stake.
func (b *Build) forfeitBid(e *Env, bid *Bid) {
	fine := b.Stake
	if b.Rules.Has(RuleFinesFollowPay) {
		fine = b.lateFine(e, bid.Worker, max(e.Params.RevealMillis, RevealWaitMillis+1))
	}
	if b.Rules.Has(RuleBidHoldsNothing) {
		var ok bool
		if bid.Bond, ok = b.hold(e, bid.Worker, uint64(b.AuctionNumber), "bond"); !ok {
			bid.Skipped = true
			e.owe(bid.Worker, fine)
			return
		}
	}
	b.post(e, &bid.Bond, bid.Worker, []due{{to: e.Treasury, amount: min(fine, b.Stake), purpose: "forfeit"}})
	e.owe(bid.Worker, fine-b.Stake)
}

// lateFine returns the fine for a bidder that reveals its bid late. afterMillis is the time since the bidding closed.
// The first two seconds (RevealWaitMillis) are free. After that, each started worker timeout costs one validator's fee,
// because the whole auction has waited for this bidder. There is no fine before RuleLateBidFined.
//
// The delay of a short build does as much harm as that of a long one. So a pool that pays by time takes its flat fee
// here, and only the worker's own limit caps the fine, because the stake of a short build is tiny.
func (b *Build) lateFine(e *Env, worker ID, afterMillis int64) escrow.Credits {
	late := afterMillis - RevealWaitMillis
	if !b.Rules.Has(RuleLateBidFined) || late <= 0 {
		return 0
	}
	fee, maximum := e.Params.ValidatorFee, b.Stake
	if e.Pool.PaysByTime() {
		fee = e.Farm.In(e.Pool).ValidatorFee
		maximum = max(b.Stake, min(e.stakeLimit(worker), maxAmount))
	}
	lease := b.Lease(e.Params)
	fine, err := fee.MulDivCeil((late+lease-1)/lease, 1)
	if err != nil {
		return maximum
	}
	return min(maximum, fine)
}

// AskBond returns how much of a worker's stake is locked as a bond when the worker sends a price offer (an ask).
//
// In a batch pool, the full bond is the pool's highest price (its reserve). In a rate pool, it is the price of 60
// core-seconds (bondSeconds). Since RulesGuarded the bond can be smaller: if the worker owns enough stake but too much
// of it is locked already, only the free part is taken.
func (e *Env) AskBond(w *Worker) escrow.Credits {
	reserve := e.Pool.askStake()
	if e.Rules.Has(RuleAskBondsFreeStake) && e.wholeStake(w) >= reserve {
		return min(reserve, e.FreeStake(w))
	}
	return reserve
}

// chargeBond pays amount from an ask's bond to the treasury, and releases the rest of the bond. If the bond is too small,
// the worker owes the difference.
func (a *Ask) chargeBond(e *Env, amount escrow.Credits, purpose string) {
	bond, _ := e.Ledger.Pending(a.Bond)
	paid := min(amount, bond.Amount)
	must(e.Ledger.Post(a.Bond, []escrow.Part{{To: e.Treasury, Amount: paid, Purpose: purpose}}))
	e.owe(a.Worker, amount-paid)
}
