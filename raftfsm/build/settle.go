package build

import (
	"slices"

	"gavel/raftfsm/auction"
	"gavel/raftfsm/escrow"
)

// conclude ends a build without delivering a result.
func (b *Build) conclude(e *Env, verdict State, reason string) {
	b.Verdict, b.Reason, b.VerdictAt = verdict, reason, e.Now
	b.Delivers = false
	b.settle(e)
}

// settle makes all payments of the build and ends it. It must not be called for a settled build. Slashed stake pays the
// fees of a dispute, and the rest of that stake goes to the treasury. Escrow pays the other fees and the price. The
// requester gets the rest of the escrow.
func (b *Build) settle(e *Env) {
	if b.State == Settled {
		panic("build: broken invariant: settled twice")
	}
	b.dismiss(e)
	if b.awaitsPrice() {
		b.State, b.Deadline, b.ActDeadline = Pricing, 0, 0
		return
	}
	if b.Stranded() {
		b.closeBooks(e)
		return
	}
	b.fineLapses(e)
	price := b.winnerPayment(e)
	if a := b.Builder(); e.house() || price > 0 && a.LackedBytes {
		price = 0
	}
	losses, withheld := b.losses(e), b.withheld(e)
	b.fineLimits(e, losses)
	b.stakeLosers(e, losses)
	b.fineLeasedLimit(e)
	dues := b.fees(e, losses)
	owed := slices.Clone(dues)
	dues = b.payFromSlashes(e, dues, losses)
	var fees, disputed escrow.Credits
	for _, d := range dues {
		b.pay(e, d)
		fees += d.amount
		if b.disputed(&d) || d.instead {
			disputed += d.amount
		}
	}
	if b.Contest != nil {
		b.settleBond(e, fees)
	}
	b.Payment = price
	if price > 0 && !b.Priced { // batch pools and rate pools have already recorded their prices
		e.quote(QuotePaid, price, 1)
		if b.Ceiling == 0 { // a capped price is not recorded as a sale, because it would raise the next auction's cap
			e.sold(b.Builder().Worker, price)
		}
	}
	if b.Builder() != nil {
		b.payBuilder(e, price, withheld)
	}
	if price == 0 {
		b.pay(e, due{to: e.Treasury, amount: max(0, b.unearned(e)-disputed), purpose: "price"})
	}
	for _, d := range b.supplements(e, owed, b.leftover(e)) {
		b.pay(e, d)
	}
	b.pay(e, due{to: e.Treasury, amount: b.riskCharge(e, losses), purpose: "risk"})
	if b.FirstAwardedAt > 0 && b.PriorityCharge > 0 {
		b.pay(e, due{to: e.Treasury, amount: b.PriorityCharge, purpose: "priority"})
		e.quote(QuotePriority, b.PriorityCharge, 1)
	}
	b.closeBooks(e)
}

// closeBooks releases all holds, refunds and closes the escrow account, and removes the build's transfers from the ledger.
func (b *Build) closeBooks(e *Env) {
	for i := range b.Bids {
		b.void(e, &b.Bids[i].Bond)
	}
	b.payPenalties(e, 0)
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

// seatPurposes are the ledger's labels for the fees of each round.
var seatPurposes = [...]string{RoundFirst: "validator", RoundRecheck: "recheck", RoundPanel: "panel"}

// leftover returns the unspent budget, without the priority fee.
func (b *Build) leftover(e *Env) escrow.Credits {
	a, _ := e.Ledger.Account(EscrowID(b.ID))
	return a.Available - b.Terms.Priority
}

// fees lists the build's fees in the order in which slashed stake pays them: first the auctioneer, then the validators by
// round and seat, and last the uploader. A worker that loses stake in this build gets no fee.
func (b *Build) fees(e *Env, losses map[int]escrow.Credits) []due {
	if e.house() || b.toolsDiffer() {
		return nil
	}
	var dues []due
	earner := b.Earner
	if earner == (ID{}) && (b.Verdict == Cancelled && len(b.Bids) > 0 || b.Verdict == NoBids && b.Rules.Has(RuleEmptyAuctionCosts)) {
		earner = b.Auctioneer
	}
	if earner != (ID{}) {
		dues = append(dues, due{to: earner, amount: e.Params.AuctioneerFee, purpose: "auctioneer"})
	}
	loses := map[ID]bool{}
	for i := range b.Attempts {
		if _, loss := losses[i]; loss || b.Attempts[i].LackedBytes {
			loses[b.Attempts[i].Worker] = true
		}
	}
	_, ends := b.ends()
	kindFee := b.kindFee(e)
	unearned := b.sparedFees(e) // validator fees that nobody earned; the requester pays them to the treasury
	for _, round := range []Round{RoundFirst, RoundRecheck, RoundPanel} {
		for _, a := range b.Round(round) {
			// A worker that reports hitting a limit may not have built at all. It gets no fee if the judged result stayed within the limits.
			worked := a.State == AttemptOpened && !(ends && a.limited()) || a.State == AttemptCommitted
			paidByPrice := round == RoundFirst && a.Seat == 0
			fee := b.seatRuns(round, a.Seat) * b.fee(e, a)
			if b.OnKindPanel(a) {
				fee = min(fee, kindFee)
			}
			switch {
			case paidByPrice, b.causedRecheck(e, a):
			case worked && !loses[a.Worker] && !b.leftUpload(a):
				dues = append(dues, due{to: a.Worker, amount: fee, purpose: seatPurposes[round], round: round, instead: round == RoundFirst && a.Seat > b.Terms.Validators})
			case b.Rules.Has(RuleRequesterAlwaysPays) && round == RoundFirst && (a.State == AttemptOpened || a.State == AttemptMismatched):
				unearned += fee
			}
		}
		if round == RoundFirst && unearned > 0 {
			dues = append(dues, due{to: e.Treasury, amount: unearned, purpose: seatPurposes[round]})
		}
	}
	if b.Delivers && !b.Rules.Has(RuleUploadIsWork) {
		if a := &b.Attempts[b.Uploader]; a.Stored && !(a.Round == RoundFirst && a.Seat == 0) {
			dues = append(dues, due{to: a.Worker, amount: e.Params.UploadFee, purpose: "upload"})
		}
	}
	return dues
}

// payFromSlashes pays the fees of a dispute, in order, from the stake that workers lose. The rest of that stake goes to
// the treasury. It returns the amounts that are still unpaid.
func (b *Build) payFromSlashes(e *Env, dues []due, losses map[int]escrow.Credits) []due {
	for i := range b.Attempts {
		a := &b.Attempts[i]
		left, loses := losses[i]
		if !loses || a.Hold == noHold {
			b.owes(e, i, due{amount: left})
			continue
		}
		var parts []due
		for k := range dues {
			if !b.disputed(&dues[k]) {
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
		b.post(e, &a.Hold, a.Worker, parts)
	}
	return dues
}

// winnerPayment returns the builder's pay under the verdict. A negative amount is the builder's debt.
func (b *Build) winnerPayment(e *Env) escrow.Credits {
	a := b.Builder()
	if a != nil && b.Verdict == Cancelled && !e.house() {
		return max(0, b.earned(e, a))
	}
	if a == nil || a.Slashed || a.State != AttemptOpened || e.house() {
		return 0
	}
	if b.Rules.Has(RuleConfirmedResultPaid) {
		return b.wages(e, a)
	}
	switch b.Verdict {
	case Agreed, Unsampled:
		return b.earned(e, a)
	case Judged:
		if a.Result() == b.Delivered {
			return b.earned(e, a)
		}
		// The builder's result differs, but its run hit a limit. So the run counts as failed, and the builder is not slashed.
		owed, err := auction.FailurePayment(b.Reference, b.Terms.Reserve)
		must(err)
		return owed
	case NonDeterministic, EnvironmentDependent:
		if b.Delivers && b.sameShape() {
			return b.bidPrice(e)
		}
	}
	return 0
}

// earned returns the builder's pay for a correct result.
func (b *Build) earned(e *Env, a *Attempt) escrow.Credits {
	return b.capped(b.lanePrice(e, a)) - b.keptBackCosts(e)
}

// lanePrice returns the builder's price under the pool's lane. After an auction, the price is the result's value minus the
// runner-up's score (b.Reference), clamped to the range from -Reserve to +Reserve.
func (b *Build) lanePrice(e *Env, a *Attempt) escrow.Credits {
	if price := e.drawnPrice(b.Rules); price > 0 {
		return price
	}
	if b.Posted {
		return b.metered(e, b.Share)
	}
	paid, err := auction.Payment(b.PaidWorth(a), b.Reference, b.Terms.Reserve)
	must(err)
	return paid
}

// sameShape reports whether the first round's results are equal apart from the contents of files.
func (b *Build) sameShape() bool {
	var shapes []ID
	for _, a := range b.parties() {
		if a.State == AttemptOpened {
			shapes = append(shapes, a.Opening.Summary.Shape)
		}
	}
	for _, s := range shapes {
		if s != shapes[0] {
			return false
		}
	}
	return true
}
