package raftfsm

import (
	"errors"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// leastShare is the minimum payment per worker when the treasury's income is shared among the workers.
// Income accumulates in the treasury until each worker would get at least this amount.
const leastShare = escrow.One / 10

// mintInitialCredits gives a founder the amount Genesis.Drop.
func (ps *participants) mintInitialCredits(account ID) error {
	id := ps.transferID(account, "drop", account, account)
	if err := ps.ledger.Mint(id, account, ps.genesis.Drop); err != nil {
		return err
	}
	return ps.ledger.Retire(id)
}

// applyMoney applies an admin's command to mint, burn or grant credits for an account. A grant is
// paid from the treasury.
func (ps *participants) applyMoney(t build.Type, request ID, m *build.Money) build.Outcome {
	if m.Amount <= 0 {
		return build.Refuse(build.CodeMalformed, "the amount is %s credits, want more than 0", m.Amount)
	}
	if _, ok := ps.accounts[m.Account]; !ok && m.Account != ps.treasury {
		return build.Refuse(build.CodeUnknownAccount, "there is no such account")
	}
	id := ps.transferID(request, t.String(), ps.treasury, m.Account)
	var err error
	switch t {
	case build.TypeMint:
		err = ps.ledger.Mint(id, m.Account, m.Amount)
	case build.TypeBurn:
		err = ps.ledger.Burn(id, m.Account, m.Amount)
	default:
		err = ps.ledger.Transfer(id, ps.treasury, m.Account, m.Amount)
	}
	if errors.Is(err, escrow.ErrInsufficient) {
		from := m.Account
		if t == build.TypeGrant {
			from = ps.treasury
		}
		a, _ := ps.ledger.Account(from)
		return build.Refuse(build.CodeFunds, "%s has %s credits available, but %s are needed", ps.name(from), a.Available, m.Amount)
	}
	if err != nil {
		return build.Refuse(build.CodeFunds, "%v", err)
	}
	ps.ledger.Label(escrow.Label{Purpose: t.String()})
	must(ps.ledger.Retire(id))
	return build.Outcome{Subject: m.Account}
}

// spendIncome applies the genesis's rule for the treasury's income. The income is kept, burned, or shared
// equally among the workers that are present.
func (ps *participants) spendIncome() {
	rule := ps.genesis.Params.Treasury
	a, _ := ps.ledger.Account(ps.treasury)
	if rule == build.TreasuryKeep || a.Available == 0 {
		return
	}
	entry := wire.NewHasher("entry").U64(ps.index).Sum()
	if rule == build.TreasuryBurn {
		id := ps.transferID(entry, "burn income", ps.treasury, ps.treasury)
		must(ps.ledger.Burn(id, ps.treasury, a.Available))
		must(ps.ledger.Retire(id))
		return
	}
	var present []ID
	for _, w := range ps.roster {
		if !w.Absent && !ps.attendance.hasLeft(w.ID) {
			present = append(present, w.ID)
		}
	}
	if len(present) == 0 || a.Available/escrow.Credits(len(present)) < leastShare {
		return
	}
	share := a.Available / escrow.Credits(len(present)) // the remainder stays in the treasury
	for _, worker := range present {
		id := ps.transferID(entry, "smooth", ps.treasury, worker)
		must(ps.ledger.Transfer(id, ps.treasury, worker, share))
		ps.ledger.Label(escrow.Label{Purpose: "surplus"})
		must(ps.ledger.Retire(id))
	}
}
