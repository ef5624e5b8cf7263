package build

import (
	"slices"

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

// leftover returns the unspent budget, without the priority fee.
func (b *Build) leftover(e *Env) escrow.Credits {
	a, _ := e.Ledger.Account(EscrowID(b.ID))
	return a.Available - b.Terms.Priority
}
