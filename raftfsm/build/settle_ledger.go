package build

import (
	"slices"

	"gavel/raftfsm/escrow"
)

// A build moves credits only through these functions, which also add each payment to the build's record.

// due is a payment that somebody is owed.
type due struct {
	to      ID
	amount  escrow.Credits
	purpose string
	round   Round
	instead bool // for a validator that made up for the builder
}

// pay pays from the build's escrow.
func (b *Build) pay(e *Env, d due) {
	if d.amount == 0 {
		return
	}
	b.Used = append(b.Used, b.transfer(e, EscrowID(b.ID), d))
}

// transfer pays from an available balance, and records that.
func (b *Build) transfer(e *Env, from ID, d due) escrow.TransferID {
	id := b.record(e, from, d)
	must(e.Ledger.Transfer(id, from, d.to, d.amount))
	e.Ledger.Label(escrow.Label{Purpose: d.purpose, Build: b.ID})
	return id
}

// record adds a transfer to the build's record and returns its id.
func (b *Build) record(e *Env, from ID, d due) escrow.TransferID {
	id := escrow.TransferIDOf(e.Cluster, b.ID, uint64(d.round), d.purpose, from, d.to)
	b.Transfers = append(b.Transfers, Transfer{ID: id, Purpose: d.purpose, From: from, To: d.to, Amount: d.amount})
	return id
}

var noHold escrow.TransferID

// hold locks S of a worker's free stake for the build. It returns false if the worker
// has too little. In a private pool nothing is locked.
func (b *Build) hold(e *Env, worker ID, round uint64, purpose string) (escrow.TransferID, bool) {
	if e.house() {
		return escrow.TransferID{}, true
	}
	id := escrow.TransferIDOf(e.Cluster, b.ID, round, purpose, worker, EscrowID(b.ID))
	if err := e.Ledger.Hold(id, worker, escrow.FromStake, b.Stake); err != nil {
		return escrow.TransferID{}, false
	}
	b.Used = append(b.Used, id)
	return id, true
}

// void releases a hold and clears its id.
func (b *Build) void(e *Env, hold *escrow.TransferID) {
	if *hold != (escrow.TransferID{}) {
		must(e.Ledger.Void(*hold))
		*hold = escrow.TransferID{}
	}
}

// post ends a hold by paying parts of it. The rest returns to the worker.
func (b *Build) post(e *Env, hold *escrow.TransferID, from ID, parts []due) {
	if *hold == (escrow.TransferID{}) {
		return
	}
	var ps []escrow.Part
	for _, d := range parts {
		if d.amount > 0 {
			ps = append(ps, escrow.Part{To: d.to, Amount: d.amount, Purpose: d.purpose})
			b.record(e, from, d)
		}
	}
	must(e.Ledger.Post(*hold, ps))
	e.Ledger.Label(escrow.Label{Build: b.ID})
	*hold = escrow.TransferID{}
}

// owes notes what a worker that sits without a stake has lost. Its next free stake pays it.
func (b *Build) owes(e *Env, at int, d due) {
	if slices.Contains(b.Unstaked, uint32(at)) {
		e.owe(b.Attempts[at].Worker, d.amount)
	}
}

// owe notes that a worker owes an amount. Its next free stake pays it.
func (e *Env) owe(worker ID, amount escrow.Credits) {
	if amount > 0 && e.Owe != nil {
		e.Owe(worker, amount)
	}
}

// leftover returns the unspent budget, without the priority fee.
func (b *Build) leftover(e *Env) escrow.Credits {
	a, _ := e.Ledger.Account(EscrowID(b.ID))
	return a.Available - b.Terms.Priority
}
