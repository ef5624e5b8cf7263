package raftfsm

import (
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// debt is a worker's unpaid fine. A debt arises when a worker is fined for a seat, a bid or an ask, and
// the ledger held none of the worker's stake to cover that fine. The debt is paid as soon as the worker
// has free stake.
type debt struct {
	Worker ID
	Amount escrow.Credits
}

// Code encodes or decodes the value in its canonical form.
func (d *debt) Code(c *wire.Coder) {
	c.Bytes32(&d.Worker)
	d.Amount.Code(c)
}

// owe increases a worker's debt by a fine that belongs to no particular build.
func (ps *participants) owe(worker ID, amount escrow.Credits) { ps.oweFor(ID{}, worker, amount) }

// oweFor increases a worker's debt by a fine for the build with the given id.
func (ps *participants) oweFor(id, worker ID, amount escrow.Credits) {
	ps.incurred = append(ps.incurred, escrow.Booking{Movement: escrow.Movement{From: worker, Amount: amount}, Label: escrow.Label{Build: id}})
	d := ps.debts[worker]
	if d == nil {
		d = &debt{Worker: worker}
		ps.debts[worker] = d
	}
	d.Amount = min(d.Amount+amount, escrow.MaxCredits)
	ps.touch(kindDebt, worker)
}

func (ps *participants) owed(worker ID) escrow.Credits {
	if d := ps.debts[worker]; d != nil {
		return d.Amount
	}
	return 0
}

// collectDebts pays workers' debts from their free stake at the end of each entry. Since
// build.RulesGuarded it also takes stake that is being withdrawn.
func (ps *participants) collectDebts(rules build.Rules) {
	if len(ps.debts) == 0 {
		return
	}
	entry := wire.NewHasher("entry").U64(ps.index).Sum()
	for _, worker := range wire.SortedKeys(ps.debts, wire.Compare32) {
		d := ps.debts[worker]
		a, _ := ps.ledger.Account(worker)
		if rules.Has(build.RuleDebtEndsWithdrawal) && a.Stake < d.Amount && ps.unbondingOf[worker] > 0 {
			ps.stopUnbonding(worker)
			a, _ = ps.ledger.Account(worker)
		}
		part := min(d.Amount, a.Stake)
		if part == 0 {
			continue
		}
		id := ps.transferID(entry, "debt", worker, ps.treasury)
		must(ps.ledger.Hold(id, worker, escrow.FromStake, part))
		must(ps.ledger.Post(id, []escrow.Part{{To: ps.treasury, Amount: part, Purpose: "debt"}}))
		must(ps.ledger.Retire(id))
		ps.reduceDebt(worker, part)
	}
}

func (ps *participants) reduceDebt(worker ID, paid escrow.Credits) {
	d := ps.debts[worker]
	if d.Amount -= paid; d.Amount == 0 {
		delete(ps.debts, worker)
	}
	ps.touch(kindDebt, worker)
}

func (ps *participants) codeDebts(c *wire.Coder) {
	codeByID(c, &ps.debts, build.MaxWorkers*MaxPools, func(d *debt) ID { return d.Worker })
}

// takeIncurred returns the debts that workers have incurred in the current entry, and clears that list.
func (ps *participants) takeIncurred() []escrow.Booking {
	debts := ps.incurred
	ps.incurred = nil
	return debts
}
