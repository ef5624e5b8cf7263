package build

import (
	"slices"

	"gavel/raftfsm/escrow"
)

// The release of escrow pays for a build, and only after its verdict. At the submission the requester's whole budget moves into
// the build's own escrow account. Some stake of each worker that takes part is held, if the worker has it free. A private
// pool has neither budget nor stake. settle empties the account and ends the holds, in six phases:
//
//	phase             who pays         who is paid             what
//	1 assess          silent workers   treasury                fines that were put off; this phase computes all other amounts
//	2 payFromSlashes  losers' stake    recheck and panel       the fees of a dispute; the treasury gets the rest
//	3 payFees         escrow           auctioneer, validators  their fees, and what phase 2 has left unpaid
//	4 payPrice        escrow           builder                 its rate for the run's time; the treasury gets that if the builder has forged
//	                  builder's stake  requester, others       the builder's debts, which are rare
//	5 payExtras       escrow           workers, treasury       supplements and charges, which most builds lack
//	6 closeBooks      earlier winners  requester               penalties for abandoning the build
//	                  escrow           requester               all that is left; held stake returns to its workers
//
// No credit is made or lost, and the escrow of a settled build is zero. In settle_example_test.go the requester declares 10
// seconds, so a run is stopped after 40. The budget covers three such runs at the validators' rate of 0.02 credits a second,
// and the auctioneer's fee. Every run takes 12 seconds, and is paid for 12.02.
//
// The builder ann bids a rate of 0.005 against a rival's 0.01. She is paid 0.014: the second price, and 0.004 for the
// validations that she gives up (settle_builderrate.go). The build holds 1.6032 of each worker's stake, which pays for a
// dispute and makes forging a loss (../auction/stake.go). ann is honest once, and forges once. The requester pays 0.65908 in
// both cases:
//
//	ann's output is "hello"
//	  requester pays escrow        2.4112  escrow
//	  escrow    pays auctioneer      0.01  auctioneer
//	  escrow    pays cid           0.2404  validator
//	  escrow    pays bob           0.2404  validator
//	  escrow    pays ann          0.16828  price
//	  escrow    pays requester    1.75212  refund
//	ann's output is "forged"
//	  requester pays escrow        2.4112  escrow
//	  ann       pays cid           0.2404  recheck
//	  ann       pays bob           0.2404  recheck
//	  ann       pays eve           0.2404  panel
//	  ann       pays dee           0.2404  panel
//	  ann       pays fay           0.2404  panel
//	  ann       pays treasury      0.4012  slash
//	  escrow    pays auctioneer      0.01  auctioneer
//	  escrow    pays cid           0.2404  validator
//	  escrow    pays bob           0.2404  validator
//	  escrow    pays treasury     0.16828  price
//	  escrow    pays requester    1.75212  refund
//
// settle_fees.go computes the fees, and settle_fines.go the losses. b.Rules.Has is always true under the newest rules. The other
// branches serve old logs, and farms that have not switched yet. docs/spec/PROTOCOL.md, section 9, has all amounts.

// settle makes all payments of the build and ends it. It is called once for each verdict: when the coordinators have stored
// the delivered outputs, or at once if the verdict delivers nothing. In a batch pool it is called again when the price is known.
func (b *Build) settle(e *Env) {
	if b.State == Settled {
		panic("build: broken invariant: settled twice")
	}
	b.dismiss(e)
	if b.awaitsPrice() {
		b.State, b.Deadline, b.ActDeadline = Pricing, 0, 0
		return
	}
	if b.Stranded() { // the build's coordinators are lost, so nobody earns or loses anything
		b.closeBooks(e)
		return
	}
	bill := b.assess(e)
	unpaid := b.payFromSlashes(e, slices.Clone(bill.fees), bill.losses)
	reduceByRound(unpaid, b.leftover(e)-max(0, bill.price))
	disputeCost := b.payFees(e, unpaid)
	b.payPrice(e, bill, disputeCost)
	b.payExtras(e, bill)
	b.closeBooks(e)
}

// bill lists who earns and who loses how much under a build's verdict.
type bill struct {
	price     escrow.Credits         // the builder's pay; below 0 if the builder owes the requester
	uploadFee escrow.Credits         // what the builder owes a worker that uploaded the outputs in its place
	losses    map[int]escrow.Credits // the stake that workers lose to slashes and fines, by the index of their attempts
	fees      []due                  // what the auctioneer, the validators and the panel earn
}

// assess is phase 1 of a build's settlement. It computes the bill. If fines depend on the paid running time, it first
// fines the workers that fell silent.
func (b *Build) assess(e *Env) bill {
	b.fineLapses(e)
	price := b.winnerPayment(e)
	if price > 0 && b.Builder().LackedBytes { // it had the right digest, but not the files
		price = 0
	}
	losses, uploadFee := b.losses(e), b.owedUploadFee(e)
	// The next four calls matter only in pools that pay by time, in lease pools, and for workers whose stake the build does not hold.
	b.fineLimits(e, losses) // a run that is paid by time and claimed a limit is fined if others finished
	price = b.joinDebtToFine(e, price, losses)
	b.stakeLosers(e, losses) // a loser that sat without held stake gets it held now, so that phase 2 can take it
	b.fineLeasedLimit(e)     // a leased builder that claimed a limit is fined if others finished
	return bill{price: price, uploadFee: uploadFee, losses: losses, fees: b.fees(e, losses)}
}

// winnerPayment returns the builder's pay. A builder that was slashed or fell silent earns nothing, and a private pool
// pays nobody.
func (b *Build) winnerPayment(e *Env) escrow.Credits {
	a := b.Builder()
	switch {
	case a == nil || e.house(): // the house lane is that of private pools
		return 0
	case b.Verdict == Cancelled:
		return max(0, b.earned(e, a))
	case a.Slashed || a.State != AttemptOpened:
		return 0
	case !b.Rules.Has(RuleConfirmedResultPaid):
		return b.wagesOfRules1(e, a)
	}
	return b.wages(e, a)
}

// wages returns the builder's pay under the verdict. A correct result earns the auction's price. A result of a flaky
// build earns only the builder's own bid. A run that hit a limit counts as correct only if the build is judged to
// exceed its limits.
func (b *Build) wages(e *Env, a *Attempt) escrow.Credits {
	right := a.Result() == b.Delivered || a.limited() && b.isLimitResult(b.Delivered)
	switch b.Verdict {
	case Agreed, Unsampled:
		return b.earned(e, a)
	case Judged, Failed: // Failed: no worker could upload the result. It is paid if others have confirmed it.
		if right && b.confirmed() {
			return b.earned(e, a)
		}
		return b.owedAtLimit(e, a) // 0, unless the builder had offered to pay for the work
	case NonDeterministic, EnvironmentDependent:
		if b.earnsFlakyPay(a, right) {
			return b.bidPrice(e)
		}
	}
	return 0
}

// earnsFlakyPay reports whether the builder of a flaky build has shown that it did the work. Matching digests cannot
// prove that, because the results of such a build differ.
func (b *Build) earnsFlakyPay(builder *Attempt, right bool) bool {
	return b.Delivers && // the requester gets a result,
		(right || b.displaced(builder)) && // which is the builder's, or has replaced it only because more workers had it;
		b.seenElsewhere(builder) && // another worker's output has the same files, apart from their contents;
		!b.builderSkippedRow(builder) // and the validators do not all contradict the builder about one action of the build
}

// earned returns the builder's pay for a correct result. If the builder withheld its outputs, so that validators had to be
// drawn, their fees are subtracted.
func (b *Build) earned(e *Env, a *Attempt) escrow.Credits {
	return b.lanePrice(e, a) - b.keptBackCosts(e)
}

// lanePrice returns the builder's price under the pool's lane, which is the pool's way to sell work. The usual pool pays
// the builder's time at a rate that follows from the second price (see settle_builderrate.go).
func (b *Build) lanePrice(e *Env, a *Attempt) escrow.Credits {
	switch drawn := e.drawnPrice(b.Rules); {
	case e.Pool.PaysByTime():
		return b.timedPrice(e.Pool, b.BuilderPay(e.Pool))
	case drawn > 0: // a lottery pays a fixed amount
		return drawn
	case b.Posted: // the pool has set a price or a rate, b.Share, without bids for this build
		return b.capped(b.metered(e, b.Share))
	}
	return b.capped(b.auctionPrice(a))
}

// PaidWorth returns the build's value to the requester, from which the second price subtracts the reference. The
// reference is normally the runner-up's score. A winner that has promised a finish time is paid by its actual finish.
// Any other winner is paid by the time that the requester has declared.
//
// Since RuleSpeedPromised, the price is max(worth − reference, min(0, offered − reference)), before the reserve and
// the ceiling limit it. For a winner with a promise, offered is the build's value at the promised finish, and worth is
// its value at the actual finish. Say that offered is 10 and the reference is 6. A winner that finishes as promised is
// paid 4. It is paid 1 if lateness lowers worth to 7, and 0 if worth is 6 or less.
func (b *Build) PaidWorth(a *Attempt) escrow.Credits {
	worth := b.Terms.Value.At(uint64(b.FinishMillis(a)))
	if !b.Rules.Has(RuleSpeedPromised) || len(b.Bids) == 0 {
		return worth
	}
	bid, reference := &b.Bids[b.Winner], b.Reference
	offered := b.Terms.Value.At(uint64(b.CountedFinish(bid)))
	// If an earlier winner has abandoned the build, this one has fewer rivals, which could raise the price. So the first award's
	// reference still counts, but it never lowers a punctual winner's price below its bid.
	if len(b.Penalties) > 0 {
		reference = max(reference, min(offered-b.Price, b.Penalties[0].Reference))
	}
	if !b.promisesFinish(bid) {
		worth = offered
	}
	// The requester can make a run slow, so lateness lowers the price to 0 at most. b.Reference is added because
	// auction.Payment subtracts it.
	return max(worth, min(offered, reference)) - reference + b.Reference
}

// FinishMillis returns the actual finish time of an auction's winner, counted from the start of the bidding. It
// excludes the time that earlier winners wasted before they abandoned the build.
func (b *Build) FinishMillis(a *Attempt) int64 {
	return max(0, b.finishedAt(a)-b.OpenedAt-(b.AwardedAt-b.FirstAwardedAt))
}

// payFromSlashes is phase 2 of a build's settlement. It pays the fees of a dispute, in order, from the stake that
// workers lose. The rest of that stake goes to the treasury. It returns the fees with the amounts that are still
// unpaid.
func (b *Build) payFromSlashes(e *Env, dues []due, losses map[int]escrow.Credits) []due {
	for i := range b.Attempts {
		a := &b.Attempts[i]
		left, loses := losses[i]
		if !loses || a.Hold == noHold {
			b.oweIfUnstaked(e, i, due{amount: left}) // the build holds no stake for this loss, if any: the worker pays when it has free stake
			continue
		}
		var parts []due
		for k := range dues {
			if !b.isDisputeFee(&dues[k]) {
				continue
			}
			part := dues[k]
			part.amount = min(part.amount, left)
			parts = append(parts, part)
			left -= part.amount
			dues[k].amount -= part.amount
		}
		purpose := "fine"
		if a.Slashed {
			purpose = "slash"
		}
		parts = append(parts, due{to: e.Treasury, amount: left, purpose: purpose, round: a.Round})
		b.post(e, &a.Hold, a.Worker, parts) // pays the parts from the held stake, and returns the rest to the worker
	}
	return dues
}

// payFees is phase 3 of a build's settlement. It pays the remaining fees from escrow, and returns how much of that sum
// a dispute has caused.
func (b *Build) payFees(e *Env, fees []due) (disputeCost escrow.Credits) {
	var paid escrow.Credits
	for _, d := range fees {
		b.pay(e, d)
		paid += d.amount
		if b.isDisputeFee(&d) || d.instead {
			disputeCost += d.amount
		}
	}
	if b.Contest != nil { // the build is a challenge of an old result
		b.settleBond(e, paid)
	}
	return disputeCost
}

// payPrice pays the builder from escrow. It is phase 4 of a build's settlement.
//
// Since RulesSecured, a requester that gets a result owes the price even if the builder has earned nothing. Otherwise a
// requester could save the price by making a rival's worker look guilty. In that case the price first covers the cost
// of the dispute, and the rest goes to the treasury.
func (b *Build) payPrice(e *Env, bill bill, disputeCost escrow.Credits) {
	b.Payment = bill.price
	b.noteSale(e, bill.price)
	if b.Builder() != nil {
		b.payBuilder(e, bill.price, bill.uploadFee)
	}
	if bill.price == 0 {
		b.pay(e, due{to: e.Treasury, amount: max(0, min(b.unearnedPrice(e)-disputeCost, b.leftover(e))), purpose: "price"})
	}
}

// payBuilder settles a build with its builder. If the price is positive, the builder gets it from escrow.
//
// Three amounts can be taken from the builder's stake. A negative price goes to the requester. The argument uploadFee
// goes to the worker that uploaded the outputs in the builder's place. A fine goes to the treasury if the builder did
// not have the output files.
func (b *Build) payBuilder(e *Env, price, uploadFee escrow.Credits) {
	a := b.Builder()
	if price > 0 {
		b.pay(e, due{to: a.Worker, amount: price, purpose: "price"})
	}
	var parts []due
	// The price can be below 0 if the builder has offered to pay for the work. A builder that kept its outputs back pays the
	// validators' fees, which can also take the price below 0. So can lateness under old rules.
	// The ledger calls this payment "failure", whatever the verdict.
	if price < 0 {
		b.Payment = -min(-price, b.Stake-uploadFee)
		parts = append(parts, due{to: b.Requester, amount: -b.Payment, purpose: "failure"})
	}
	if uploadFee > 0 {
		parts = append(parts, due{to: b.Attempts[b.Uploader].Worker, amount: uploadFee, purpose: "upload"})
	}
	if a.LackedBytes { // b.Payment is at most 0 then, so the fine takes no more than the rest of the held stake
		parts = append(parts, due{to: e.Treasury, amount: min(b.lackingFine(e, a), b.Stake+b.Payment-uploadFee), purpose: "fine"})
	}
	if len(parts) > 0 {
		b.post(e, &a.Hold, a.Worker, parts)
	}
}

// payExtras makes a build's remaining payments from escrow. It is phase 5 of the settlement.
//
// Workers get a supplement for their locked stake, and in a pool with flat fees for long runs. The treasury gets the price of the build's
// priority in the queue. It also gets a charge if the requester's Terms.ValueAtRisk has raised a worker's fine (see
// riskCharge).
func (b *Build) payExtras(e *Env, bill bill) {
	for _, d := range b.supplements(e, bill.fees, b.leftover(e)) {
		b.pay(e, d)
	}
	b.pay(e, due{to: e.Treasury, amount: b.riskCharge(e, bill.losses), purpose: "risk"})
	if b.FirstAwardedAt > 0 && b.PriorityCharge > 0 {
		b.pay(e, due{to: e.Treasury, amount: b.PriorityCharge, purpose: "priority"})
		e.quote(QuotePriority, b.PriorityCharge, 1)
	}
}

// closeBooks is phase 6, the last of a build's settlement. It releases all stake that is still held, refunds the rest
// of the escrow to the requester, and closes the escrow account. The ledger then forgets the build's transfers.
func (b *Build) closeBooks(e *Env) {
	for i := range b.Bids {
		b.void(e, &b.Bids[i].Bond)
	}
	b.payPenalties(e, 0) // winners that abandoned the build, and for whom no successor was found, pay their whole penalty
	for i := range b.Attempts {
		b.void(e, &b.Attempts[i].Hold)
		b.Attempts[i].Lodged = nil
	}
	esc := EscrowID(b.ID)
	a, _ := e.Ledger.Account(esc)
	b.pay(e, due{to: b.Requester, amount: a.Available, purpose: "refund"})
	must(e.Ledger.Close(esc))
	must(e.Ledger.Retire(b.Used...))
	b.Used = nil
	b.State, b.SettledAt = Settled, e.Now
	b.Deadline, b.ActDeadline = 0, 0
}
