package raftfsm

import (
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// A recovered farm may not know of payouts that the bank has paid. Their credits could leave a second time.
// So no credits leave an account by transfer or payout until the treasurer has booked them.

// frozen refuses a transfer or a step of a payout until then.
func (s *State) frozen(t build.Type) build.Outcome {
	if !s.membership.awaitsBooks() || t != build.TypeTransfer && t != build.TypePayout && t != build.TypePayoutStep {
		return build.Outcome{}
	}
	return build.Refuse(build.CodeWrongState, "the farm was recovered, and may not know all that the bank has paid. Transfers and payouts wait until the treasurer has run gavel treasurer reconcile")
}

// reconcile books lost payouts, all or none. One that is booked already changes nothing.
func (s *State) reconcile(sender ID, m *build.Reconcile) build.Outcome {
	if out := s.books.mustBeTreasurer(sender); out.Code != build.Done {
		return out
	}
	if m.Recovery != s.membership.rosters().RecoveryID(s.cluster) || !s.membership.awaitsBooks() && len(m.Paid) > 0 {
		return build.Refuse(build.CodeWrongState, "the books do not wait for the payouts of this recovery: they were reconciled, or it is not the newest")
	}
	if out := s.books.mayBookLost(m.Paid); out.Code != build.Done {
		return out
	}
	for _, p := range m.Paid {
		s.books.bookLost(sender, p)
	}
	if m.Done && s.membership.awaitsBooks() {
		s.membership.reconciled()
	}
	return build.Outcome{}
}

// payout finds a listed payout by its number, or returns nil.
func (s *spender) payout(number uint64) *Payout {
	if i := slices.IndexFunc(s.Payouts, func(p Payout) bool { return p.Number == number }); i >= 0 {
		return &s.Payouts[i]
	}
	return nil
}

// maxLostNumbers bounds how far a lost payout's number may be ahead, so that numbers cannot run out.
const maxLostNumbers = 1 << 20

func (bk *books) mayBookLost(paid []build.LostPayout) build.Outcome {
	last, taken := map[ID]uint64{}, map[ID]escrow.Credits{}
	for _, p := range paid {
		_, known := bk.participants.account(p.Account)
		a, _ := bk.ledger.Account(p.Account)
		s := bk.spender(p.Account)
		switch had := s.payout(p.Number); {
		case !known:
			return build.Refuse(build.CodeUnknownAccount, "there is no account %x", p.Account[:6])
		case p.Amount <= 0 || p.Number <= last[p.Account] || p.Number > s.next()+maxLostNumbers:
			return build.Refuse(build.CodeMalformed, "want amounts above 0, and each account's payouts once and in order")
		case had != nil && had.Amount == p.Amount && (had.State.Open() || had.State == build.PayoutPaid):
		case p.Number < s.next():
			return build.Refuse(build.CodeExists, "number %d of %s is no open payout of %s credits, and is from before the recovery", p.Number, a.Name, p.Amount)
		case p.Amount > a.Available-taken[p.Account]:
			return build.Refuse(build.CodeFunds, "%s was paid %s credits more than it has now: the bank lacks that money. Book lost deposits first, or pay the difference in (gavel account deposit)",
				a.Name, p.Amount-(a.Available-taken[p.Account]))
		default:
			taken[p.Account] += p.Amount
		}
		last[p.Account] = p.Number
	}
	return build.Outcome{}
}

// bookLost makes a payout paid. If the farm does not know it, the account's numbers go on after it, so that
// its reference is not used again.
func (bk *books) bookLost(treasurer ID, p build.LostPayout) {
	s := bk.spender(p.Account)
	if p.Number >= s.next() {
		m := &build.Spend{Number: p.Number, Amount: p.Amount}
		bk.holdPayout(s, m.Movement(bk.cluster, p.Account), m)
		bk.spent(s, m)
	}
	if had := s.payout(p.Number); had.State.Open() {
		had.State, had.SentBy = build.PayoutSent, treasurer
		must(build.Failure(bk.step(treasurer, &build.PayoutStep{Account: p.Account, Number: p.Number, State: build.PayoutPaid})))
	}
}
