package raftfsm

import (
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// maxRecent is how many recent transfers and payouts the state remembers for
// each account, to recognise one that is sent again.
const maxRecent = 8

// spender records the recent transfers and payouts of one account. An account has such a record once it has made a
// transfer or requested a payout.
type spender struct {
	Account ID
	Recent  []build.Spend // the most recent spends, oldest first; never empty
	Payouts []Payout      // all open payouts and the most recent finished ones, oldest first
}

// Code encodes or decodes the value in its canonical form.
func (s *spender) Code(c *wire.Coder) {
	c.Bytes32(&s.Account)
	wire.Records(c, &s.Recent, maxRecent)
	wire.Records(c, &s.Payouts, maxListedPayouts)
}

// NextSpend returns the number of an account's next transfer or payout.
func (s *State) NextSpend(account ID) uint64 { return s.books.nextNumber(s.books.spender(account)) }

// spender returns an account's record. If the account has none, spender returns a new, empty record
// without storing it.
func (bk *treasuryBooks) spender(account ID) *spender {
	if s := bk.spenders[account]; s != nil {
		return s
	}
	return &spender{Account: account}
}

func (s *spender) next() uint64 {
	if len(s.Recent) == 0 {
		return 1
	}
	return s.Recent[len(s.Recent)-1].Number + 1
}

// spend makes a transfer or requests a payout. m.Number is the account's sequence number, and each number
// is applied only once. Outcome.Subject is the transfer's id in the ledger.
func (bk *treasuryBooks) spend(sender ID, t build.Type, m *build.Spend) build.Outcome {
	s, id := bk.spender(sender), m.Movement(bk.cluster, sender)
	next := bk.nextNumber(s)
	switch used := slices.IndexFunc(s.Recent, func(r build.Spend) bool { return r.Number == m.Number }); {
	case m.Amount <= 0 || (m.To == ID{}) != (t == build.TypePayout):
		return build.Refuse(build.CodeMalformed, "the amount must be above 0, and only a transfer may name a receiver")
	case used >= 0 && s.Recent[used] == *m:
		return build.Outcome{Subject: id, Detail: doneBefore}
	case used >= 0:
		return build.Refuse(build.CodeExists, "sequence number %d was used for another transfer or payout of this account. The next free number is %d", m.Number, next)
	case m.Number > next || m.Number == 0:
		return build.Refuse(build.CodeWrongState, "the next transfer or payout of this account must have sequence number %d, not %d", next, m.Number)
	case m.Number < next:
		return build.Refuse(build.CodeWrongState, "sequence number %d was used for an old transfer or payout (see gavel statement). The next free number is %d", m.Number, next)
	}
	carry := bk.transfer
	if t == build.TypePayout {
		carry = bk.requestPayout
	}
	if out := carry(s, id, m); out.Code != build.Done {
		return out
	}
	bk.recordSpend(s, m)
	return build.Outcome{Subject: id}
}

// recordSpend records that an account has used a transfer or payout number.
func (bk *treasuryBooks) recordSpend(s *spender, m *build.Spend) {
	s.Recent = append(s.Recent[max(0, len(s.Recent)+1-maxRecent):], *m)
	bk.spenders[s.Account] = s
	bk.touch(kindSpender, s.Account)
}

func (bk *treasuryBooks) transfer(s *spender, id escrow.TransferID, m *build.Spend) build.Outcome {
	if m.To == s.Account {
		return build.Refuse(build.CodeRefused, "%s is both sender and receiver: choose another receiver, or use another account's key", bk.participants.name(m.To))
	}
	if out := bk.mayReceive(m.To); out.Code != build.Done {
		return out
	}
	if out := bk.checkFunds(s.Account, m.Amount, bk.participants.owed(s.Account)); out.Code != build.Done {
		return out
	}
	must(bk.ledger.Transfer(id, s.Account, m.To, m.Amount))
	bk.ledger.Label(escrow.Label{Purpose: "transfer"})
	must(bk.ledger.Retire(id))
	bk.participants.repay(m.To) // repay any sponsor's loan now, before another command in this entry can stake the credits
	bk.takeOverpaid(m.To)
	return build.Outcome{}
}

// checkFunds returns a refusal if the account cannot spend amount. An account can spend its available
// credits, minus any loan from its sponsor, minus debt (its unpaid fines).
func (bk *treasuryBooks) checkFunds(account ID, amount, debt escrow.Credits) build.Outcome {
	a, _ := bk.ledger.Account(account)
	overpaid := bk.overpaidTo(account)
	switch sponsor, loan := bk.participants.loanOf(account); {
	case amount <= max(0, a.Available-loan)-debt-overpaid:
		return build.Outcome{}
	case overpaid > 0:
		return build.Refuse(build.CodeFunds, "%s owes %s credits that the bank paid it before the farm was restored, and its next credits repay this debt first", a.Name, overpaid)
	case loan > 0:
		return build.Refuse(build.CodeFunds, "%s owes its sponsor %s %s credits for its stake, and its earnings repay this debt first", a.Name, bk.participants.name(sponsor), loan)
	case debt > 0:
		return build.Refuse(build.CodeFunds, "%s has %s credits available and owes %s in fines. The fines are paid from its stake first (gavel worker stake)", a.Name, a.Available, debt)
	}
	return build.Refuse(build.CodeFunds, "%s has %s credits available, but %s are needed", a.Name, a.Available, amount)
}
