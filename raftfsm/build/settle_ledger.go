package build

import (
	"slices"

	"gavel/raftfsm/escrow"
)

// A build moves credits only through these functions, which also add each payment to the build's record.

// due is a payment that a build owes to an account.
type due struct {
	to      ID
	amount  escrow.Credits
	purpose string
	round   Round
	runs    escrow.Credits // how many runs a validator's fee pays for
	instead bool           // for a validator that made up for the builder
}

// pay makes the payment d from the build's escrow.
func (b *Build) pay(e *Env, d due) {
	if d.amount == 0 {
		return
	}
	b.Used = append(b.Used, b.transfer(e, EscrowID(b.ID), d))
}

// transfer makes the payment d from the available balance of the account `from`, and adds the transfer to the build's
// record.
func (b *Build) transfer(e *Env, from ID, d due) escrow.TransferID {
	id := b.recordTransfer(e, from, d)
	must(e.Ledger.Transfer(id, from, d.to, d.amount))
	e.Ledger.Label(escrow.Label{Purpose: d.purpose, Build: b.ID})
	return id
}

// recordTransfer adds a transfer to the build's record and returns its id.
func (b *Build) recordTransfer(e *Env, from ID, d due) escrow.TransferID {
	id := escrow.TransferIDOf(e.Cluster, b.ID, uint64(d.round), d.purpose, from, d.to)
	b.Transfers = append(b.Transfers, Transfer{ID: id, Purpose: d.purpose, From: from, To: d.to, Amount: d.amount})
	return id
}

var noHold escrow.TransferID

// hold locks the build's required stake from a worker's free stake. It returns false if the worker has too little. In a
// private pool nothing is locked.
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

// post ends a hold on a worker's stake by making the given payments from it. The rest returns to the worker.
func (b *Build) post(e *Env, hold *escrow.TransferID, from ID, parts []due) {
	if *hold == (escrow.TransferID{}) {
		return
	}
	var ps []escrow.Part
	for _, d := range parts {
		if d.amount > 0 {
			ps = append(ps, escrow.Part{To: d.to, Amount: d.amount, Purpose: d.purpose})
			b.recordTransfer(e, from, d)
		}
	}
	must(e.Ledger.Post(*hold, ps))
	e.Ledger.Label(escrow.Label{Build: b.ID})
	*hold = escrow.TransferID{}
}

// oweIfUnstaked records the amount of d as a debt of the worker of b.Attempts[at], if no stake was locked for that
// attempt. The debt is paid as soon as the worker has free stake.
func (b *Build) oweIfUnstaked(e *Env, at int, d due) {
	if slices.Contains(b.Unstaked, uint32(at)) {
		e.owe(b.Attempts[at].Worker, d.amount)
	}
}

// owe records that a worker owes an amount. The debt is paid as soon as the worker has free stake.
func (e *Env) owe(worker ID, amount escrow.Credits) {
	if amount > 0 && e.Owe != nil {
		e.Owe(worker, amount)
	}
}

// leftover returns the unspent budget in the build's escrow, not counting the priority fee.
func (b *Build) leftover(e *Env) escrow.Credits {
	a, _ := e.Ledger.Account(EscrowID(b.ID))
	return a.Available - b.Terms.Priority
}
