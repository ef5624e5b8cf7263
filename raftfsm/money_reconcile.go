package raftfsm

import (
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// A recovery can lose the farm's latest entries, including payouts that the bank has already paid. The
// same credits could then be paid out twice. So transfers and payouts are frozen after a recovery, until
// the treasurer has recorded the lost payouts again. That step is called reconciling.

// refuseUntilReconciled refuses transfers and payouts after a recovery, until the treasurer has recorded the
// lost payouts.
func (s *State) refuseUntilReconciled(t build.Type) build.Outcome {
	if !s.membership.awaitsReconciliation() || t != build.TypeTransfer && t != build.TypePayout && t != build.TypePayoutStep {
		return build.Outcome{}
	}
	return build.Refuse(build.CodeWrongState, "the farm was recovered, and may have lost some payouts. Transfers and payouts wait until the treasurer has run gavel treasurer reconcile")
}

// reconcile records the payouts that the bank has paid but the farm lost in a recovery. It records either
// all of them or none. A payout that is already recorded changes nothing.
func (s *State) reconcile(sender ID, m *build.Reconcile, strangers []build.StrangerPayout) build.Outcome {
	if out := s.books.mustBeTreasurer(sender); out.Code != build.Done {
		return out
	}
	if m.Recovery != s.membership.rosters().RecoveryID(s.cluster) || !s.membership.awaitsReconciliation() && len(m.Paid)+len(strangers) > 0 {
		return build.Refuse(build.CodeWrongState, "there is nothing to reconcile: this recovery is already reconciled, or is not the newest")
	}
	if out := s.books.mayBookLost(m.Paid, s.Rules()); out.Code != build.Done {
		return out
	}
	if out := s.books.checkLostAccountPayouts(strangers, len(m.Paid)); out.Code != build.Done {
		return out
	}
	for _, p := range m.Paid {
		s.books.bookLost(sender, p)
	}
	for _, p := range strangers {
		s.books.recordOverpayment(ID{}, p)
	}
	if m.Done && s.membership.awaitsReconciliation() {
		s.membership.markReconciled()
	}
	return build.Outcome{}
}

// payout returns the payout in s.Payouts that has the given number, or nil.
func (s *spender) payout(number uint64) *Payout {
	if i := slices.IndexFunc(s.Payouts, func(p Payout) bool { return p.Number == number }); i >= 0 {
		return &s.Payouts[i]
	}
	return nil
}

// maxLostNumbers limits how far a lost payout's sequence number may be ahead of the account's next number.
// Recording the payout skips all numbers in between, so a huge number could leave the account with none to
// use.
const maxLostNumbers = 1 << 20

func (bk *treasuryBooks) mayBookLost(paid []build.LostPayout, rules build.Rules) build.Outcome {
	last, taken := map[ID]uint64{}, map[ID]escrow.Credits{}
	for _, p := range paid {
		_, known := bk.participants.account(p.Account)
		a, _ := bk.ledger.Account(p.Account)
		s := bk.spender(p.Account)
		owed := bk.overpaid.find(bk.reference(p.Account, p.Number))
		switch had := s.payout(p.Number); {
		case !known:
			return build.Refuse(build.CodeUnknownAccount, "there is no account %x", p.Account[:6])
		case p.Amount <= 0 || p.Number <= last[p.Account] || p.Number > s.next()+maxLostNumbers:
			return build.Refuse(build.CodeMalformed, "amounts must be above 0, and each account's payouts must be listed once and in order")
		case had != nil && had.Amount == p.Amount && (had.State.Open() || had.State == build.PayoutPaid):
		case p.Amount > maxOverpaidAmount && p.Amount > a.Available-taken[p.Account] && rules.Has(build.RuleOverpaid):
			return build.Refuse(build.CodeMalformed, "a debt of %s credits is too large", p.Amount)
		case owed != nil && owed.Amount == p.Amount:
		case p.Number < s.next() || owed != nil:
			return build.Refuse(build.CodeExists, "payout number %d of account %s was used before the recovery, and is not an open payout of %s credits", p.Number, a.Name, p.Amount)
		case p.Amount > a.Available-taken[p.Account] && !rules.Has(build.RuleOverpaid):
			return build.Refuse(build.CodeFunds, "%s was paid %s credits more than its current balance, so the bank account is short by that amount. Record any lost deposits first, or deposit the difference (gavel account deposit)",
				a.Name, p.Amount-(a.Available-taken[p.Account]))
		default:
			taken[p.Account] = min(taken[p.Account]+p.Amount, a.Available)
		}
		last[p.Account] = p.Number
	}
	return build.Outcome{}
}

// bookLost marks as paid a payout that the bank made but the farm lost in a recovery. If the farm has no record of the
// payout, bookLost creates one and advances the account's sequence number past p.Number. The bank reference is derived
// from that number, so no later payout gets the same reference. A payout that the account cannot cover becomes its
// debt.
func (bk *treasuryBooks) bookLost(treasurer ID, p build.LostPayout) {
	s, reference := bk.spender(p.Account), bk.reference(p.Account, p.Number)
	if bk.overpaid.find(reference) != nil {
		return
	}
	if p.Number >= s.next() {
		m := &build.Spend{Number: p.Number, Amount: p.Amount}
		bk.recordSpend(s, m)
		if a, _ := bk.ledger.Account(p.Account); p.Amount > a.Available {
			bk.recordOverpayment(p.Account, build.StrangerPayout{Name: a.Name, Reference: reference, Amount: p.Amount})
			return
		}
		bk.holdPayout(s, m.Movement(bk.cluster, p.Account), m)
	}
	if had := s.payout(p.Number); had.State.Open() {
		had.State, had.SentBy = build.PayoutSent, treasurer
		must(build.Failure(bk.setPayoutState(treasurer, &build.PayoutStep{Account: p.Account, Number: p.Number, State: build.PayoutPaid})))
	}
}
