package audit

import (
	"fmt"

	"gavel/raftfsm"
	"gavel/raftfsm/escrow"
)

// Books contains a farm's money totals in micro-credits, computed from the transfers in the log. They are reported only
// for a farm with a treasurer, the account that records deposits and payouts.
type Books struct {
	Deposits int64 `json:"deposits"`
	Payouts  int64 `json:"payouts"`
	Balances int64 `json:"balances"` // the sum over all accounts
}

func (a *auditor) checkBooks() {
	if (hasTreasurer(a.replay) || a.ledger.deposits > 0) && !a.ledgerSpoiled {
		a.ledger.reportBooks(a.report)
	}
}

// reportBooks sets r.Books. It reports a violation unless the balances add up to deposits minus payouts, and every minted credit
// came from a deposit.
func (l *ledger) reportBooks(r *Report) {
	total := l.total()
	r.Books = &Books{Deposits: int64(l.deposits), Payouts: int64(l.payouts), Balances: int64(total)}
	if total != l.deposits-l.payouts || l.minted != l.deposits {
		r.deviateOutsideLeaves("sum of all accounts", fmt.Sprintf("deposits (%v) minus payouts (%v), and no other credits minted", l.deposits, l.payouts), fmt.Sprintf("%v, and %v other credits minted", total, l.minted-l.deposits))
	}
}

func hasTreasurer(r *raftfsm.Replay) bool { return r.State().Treasurer() != raftfsm.ID{} }

func (b *Books) String() string {
	sign := "="
	if b.Balances != b.Deposits-b.Payouts {
		sign = "is NOT"
	}
	return fmt.Sprintf("all balances %v %s deposits %v - payouts %v", escrow.Credits(b.Balances), sign, escrow.Credits(b.Deposits), escrow.Credits(b.Payouts))
}
