package raftfsm

import (
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// maxRecent is how many of an account's transfers and payouts can be told from others when they are sent again.
const maxRecent = 8

// spender is an account that has made a transfer or asked for a payout.
type spender struct {
	Account ID
	Recent  []build.Spend // the newest, oldest first; never empty
	Payouts []Payout      // all that are open and the newest others, oldest first
}

// Code is the canonical encoding.
func (s *spender) Code(c *wire.Coder) {
	c.Bytes32(&s.Account)
	wire.Records(c, &s.Recent, maxRecent)
	wire.Records(c, &s.Payouts, maxListedPayouts)
}

// NextSpend is the number of an account's next transfer or payout.
func (s *State) NextSpend(account ID) uint64 { return s.books.spender(account).next() }

// spender returns an account's record, or an empty one that is not in the state.
func (bk *books) spender(account ID) *spender {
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

// spend carries out a transfer or asks for a payout, each number once. The outcome's subject is the id of
// its movements.
func (bk *books) spend(sender ID, t build.Type, m *build.Spend) build.Outcome {
	s, id := bk.spender(sender), m.Movement(bk.cluster, sender)
	switch used := slices.IndexFunc(s.Recent, func(r build.Spend) bool { return r.Number == m.Number }); {
	case m.Amount <= 0 || (m.To == ID{}) != (t == build.TypePayout):
		return build.Refuse(build.CodeMalformed, "want an amount above 0, and a receiver in a transfer alone")
	case used >= 0 && s.Recent[used] == *m:
		return build.Outcome{Subject: id, Detail: doneBefore}
	case used >= 0:
		return build.Refuse(build.CodeExists, "number %d was another transfer or payout of this account. The next is %d", m.Number, s.next())
	case m.Number > s.next() || m.Number == 0:
		return build.Refuse(build.CodeWrongState, "the next transfer or payout of this account has number %d, not %d", s.next(), m.Number)
	case m.Number < s.next():
		return build.Refuse(build.CodeWrongState, "number %d was used long ago, and gavel statement shows for what. The next is %d", m.Number, s.next())
	}
	carry := bk.transfer
	if t == build.TypePayout {
		carry = bk.askPayout
	}
	if out := carry(s, id, m); out.Code != build.Done {
		return out
	}
	bk.spent(s, m)
	return build.Outcome{Subject: id}
}

// spent notes that a number was used.
func (bk *books) spent(s *spender, m *build.Spend) {
	s.Recent = append(s.Recent[max(0, len(s.Recent)+1-maxRecent):], *m)
	bk.spenders[s.Account] = s
	bk.touch(kindSpender, s.Account)
}

func (bk *books) transfer(s *spender, id escrow.TransferID, m *build.Spend) build.Outcome {
	if m.To == s.Account {
		return build.Refuse(build.CodeRefused, "%s is both sender and receiver: name another account, or give another's key", bk.participants.name(m.To))
	}
	if out := bk.mayReceive(m.To); out.Code != build.Done {
		return out
	}
	if out := bk.affords(s.Account, m.Amount, bk.participants.owed(s.Account)); out.Code != build.Done {
		return out
	}
	must(bk.ledger.Transfer(id, s.Account, m.To, m.Amount))
	bk.ledger.Label(escrow.Label{Purpose: "transfer"})
	must(bk.ledger.Retire(id))
	bk.participants.repay(m.To) // before another command of this entry can stake it
	return build.Outcome{}
}

// affords refuses an amount beyond what is available, less a loan and a debt.
func (bk *books) affords(account ID, amount, debt escrow.Credits) build.Outcome {
	a, _ := bk.ledger.Account(account)
	switch sponsor, loan := bk.participants.loanOf(account); {
	case amount <= max(0, a.Available-loan)-debt:
		return build.Outcome{}
	case loan > 0:
		return build.Refuse(build.CodeFunds, "%s owes %s %s credits for its stake, and its earnings repay that first", a.Name, bk.participants.name(sponsor), loan)
	case debt > 0:
		return build.Refuse(build.CodeFunds, "%s has %s credits available and owes %s in fines. Its stake pays those first (gavel worker stake)", a.Name, a.Available, debt)
	}
	return build.Refuse(build.CodeFunds, "%s has %s credits available, %s are asked for", a.Name, a.Available, amount)
}
