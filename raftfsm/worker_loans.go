package raftfsm

import (
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// loan is stake that a sponsor has lent to a new worker. All credits that become available to the worker
// go to the sponsor until the loan is repaid. So the worker's earnings gradually pay off the stake. If the
// worker withdraws stake before the loan is repaid, the withdrawn credits also go to the sponsor.
type loan struct {
	Worker, Sponsor ID
	Amount          escrow.Credits // the amount not yet repaid
}

// Code encodes or decodes the value in its canonical form.
func (l *loan) Code(c *wire.Coder) {
	c.Bytes32(&l.Worker)
	c.Bytes32(&l.Sponsor)
	l.Amount.Code(c)
}

// Loan returns the sponsor that has lent a worker its stake, and the amount not yet repaid.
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
		return build.Refuse(build.CodeMalformed, "the stake is %s credits, want at least 0", amount)
	case ps.accounts[sponsor] == nil && sponsor != ps.treasury, ps.jobs.principal(sponsor) != sponsor:
		return build.Refuse(build.CodeUnknownAccount, "the sponsor has no permanent account")
	case ps.loans[sponsor] != nil:
		return build.Refuse(build.CodeFunds, "the sponsor %s has not repaid the loan for its own stake yet", ps.name(sponsor))
	case a.Available < amount:
		return build.Refuse(build.CodeFunds, "the sponsor %[1]s has %[2]s credits available, but the stake is %[3]s: add credits with gavel account mint %[1]s %[3]s (or gavel account deposit), then try the same invitation again", ps.name(sponsor), a.Available, amount)
	}
	return build.Outcome{}
}

// lend moves a loan into a new worker's stake. mayLend must have allowed the loan.
func (ps *participants) lend(sponsor, worker ID, amount escrow.Credits) {
	if amount == 0 {
		return
	}
	ps.move("loan", sponsor, worker, amount)
	must(build.Failure(ps.stake(worker, worker, amount)))
	ps.loans[worker] = &loan{worker, sponsor, amount}
	ps.touch(kindLoan, worker)
}

// move transfers credits between accounts. The caller has checked that the credits are available.
func (b *basis) move(purpose string, from, to ID, amount escrow.Credits) {
	if amount > 0 {
		id := b.nextTransferID(purpose, from, to)
		must(b.ledger.Transfer(id, from, to, amount))
		b.ledger.Label(escrow.Label{Purpose: purpose})
		must(b.ledger.Retire(id))
	}
}

// nextTransferID derives a transfer's id from its position in the current entry.
func (b *basis) nextTransferID(purpose string, from, to ID) escrow.TransferID {
	return b.transferID(wire.NewHasher("movement").U64(b.index).U64(uint64(len(b.ledger.Bookings()))).Sum(), purpose, from, to)
}

// repayLoans repays sponsors' loans from their workers' available credits. It runs at the end of an entry. It checks
// only the workers whose balances changed, because the other workers have no new credits to repay with.
func (ps *participants) repayLoans() {
	if len(ps.loans) == 0 {
		return
	}
	changed, _ := ps.ledger.Touched()
	for _, id := range changed {
		ps.repay(id)
	}
}

// repay gives a worker's available credits to its sponsor. If the worker's key is revoked, the sponsor
// also gets the free stake that remains after fines. The admin can thus end the loan of a lost machine by
// revoking that machine's key.
func (ps *participants) repay(worker ID) {
	l := ps.loans[worker]
	if l == nil {
		return
	}
	a, _ := ps.ledger.Account(worker)
	part := min(l.Amount, a.Available)
	if recalled := min(l.Amount-part, a.Stake-ps.owed(worker)); recalled > 0 && ps.keyrings.revoked(worker) {
		ps.releaseStake(worker, recalled)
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

// releaseStake moves free stake to the available balance immediately.
func (ps *participants) releaseStake(worker ID, amount escrow.Credits) {
	if amount > 0 {
		id := ps.nextTransferID("recall", worker, worker)
		must(ps.ledger.StakeWithdraw(id, worker, amount))
		must(ps.ledger.Retire(id))
	}
}

func (ps *participants) codeLoans(c *wire.Coder) {
	codeByID(c, &ps.loans, MaxAccounts, func(l *loan) ID { return l.Worker })
}
