package raftfsm

import (
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// loan is stake that a sponsor has put up for a new worker. Every credit that becomes available to the
// worker goes to the sponsor until the loan is repaid. So earnings make the stake the worker's own,
// and stake that it withdraws before that returns to the sponsor.
type loan struct {
	Worker, Sponsor ID
	Amount          escrow.Credits // not yet repaid
}

// Code is the canonical encoding.
func (l *loan) Code(c *wire.Coder) {
	c.Bytes32(&l.Worker)
	c.Bytes32(&l.Sponsor)
	l.Amount.Code(c)
}

// Loan returns who has lent a worker its stake, and how much of that is not yet repaid.
func (s *State) Loan(worker ID) (sponsor ID, amount escrow.Credits) {
	return s.participants.loanOf(worker)
}

func (ps *participants) loanOf(worker ID) (sponsor ID, amount escrow.Credits) {
	if l := ps.loans[worker]; l != nil {
		return l.Sponsor, l.Amount
	}
	return ID{}, 0
}

// mayLend refuses a loan that the sponsor cannot give.
func (ps *participants) mayLend(sponsor ID, amount escrow.Credits) build.Outcome {
	switch a, _ := ps.ledger.Account(sponsor); {
	case amount == 0:
	case amount < 0:
		return build.Refuse(build.CodeMalformed, "a stake of %s credits, want at least 0", amount)
	case ps.accounts[sponsor] == nil && sponsor != ps.treasury, ps.jobs.principal(sponsor) != sponsor:
		return build.Refuse(build.CodeUnknownAccount, "the sponsor has no lasting account")
	case ps.loans[sponsor] != nil:
		return build.Refuse(build.CodeFunds, "the sponsor %s has not repaid its own stake yet", ps.name(sponsor))
	case a.Available < amount:
		return build.Refuse(build.CodeFunds, "the sponsor %[1]s has %[2]s credits available, and the stake is %[3]s: try the same invitation again when it has them. The admin runs gavel account mint %[1]s %[3]s, or a treasurer gavel account deposit", ps.name(sponsor), a.Available, amount)
	}
	return build.Outcome{}
}

// lend moves what mayLend has allowed into a new worker's stake.
func (ps *participants) lend(sponsor, worker ID, amount escrow.Credits) {
	if amount == 0 {
		return
	}
	ps.move("loan", sponsor, worker, amount)
	must(build.Failure(ps.stake(worker, worker, amount)))
	ps.loans[worker] = &loan{worker, sponsor, amount}
	ps.touch(kindLoan, worker)
}

// move transfers credits that are known to be available.
func (b *basis) move(purpose string, from, to ID, amount escrow.Credits) {
	if amount > 0 {
		id := b.nextTransferID(purpose, from, to)
		must(b.ledger.Transfer(id, from, to, amount))
		b.ledger.Label(escrow.Label{Purpose: purpose})
		must(b.ledger.Retire(id))
	}
}

// nextTransferID names a transfer by its place in the present entry.
func (b *basis) nextTransferID(purpose string, from, to ID) escrow.TransferID {
	return b.transferID(wire.NewHasher("movement").U64(b.index).U64(uint64(len(b.ledger.Bookings()))).Sum(), purpose, from, to)
}

// repayLoans ends an entry. Only a worker whose balances have changed can have something to repay with.
func (ps *participants) repayLoans() {
	if len(ps.loans) == 0 {
		return
	}
	changed, _ := ps.ledger.Touched()
	for _, id := range changed {
		ps.repay(id)
	}
}

// repay gives a worker's available credits to its sponsor. If the worker's key is revoked, its free
// stake goes too, after its fines: that is how the admin ends the loan of a machine that is gone.
func (ps *participants) repay(worker ID) {
	l := ps.loans[worker]
	if l == nil {
		return
	}
	a, _ := ps.ledger.Account(worker)
	part := min(l.Amount, a.Available)
	if recalled := min(l.Amount-part, a.Stake-ps.owed(worker)); recalled > 0 && ps.keyrings.revoked(worker) {
		ps.recall(worker, recalled)
		part += recalled
	}
	if part == 0 {
		return
	}
	ps.move("repayment", worker, l.Sponsor, part)
	if l.Amount -= part; l.Amount == 0 {
		delete(ps.loans, worker)
	}
	ps.touch(kindLoan, worker)
}

// recall makes free stake available at once.
func (ps *participants) recall(worker ID, amount escrow.Credits) {
	if amount > 0 {
		id := ps.nextTransferID("recall", worker, worker)
		must(ps.ledger.StakeWithdraw(id, worker, amount))
		must(ps.ledger.Retire(id))
	}
}

func (ps *participants) codeLoans(c *wire.Coder) {
	codeByID(c, &ps.loans, MaxAccounts, func(l *loan) ID { return l.Worker })
}
