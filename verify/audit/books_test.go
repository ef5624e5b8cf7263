package audit

import (
	"testing"

	"gavel/raftfsm"
	"gavel/raftfsm/escrow"
)

// Credits that were minted beside deposits could be paid out, although the bank has no money for them.
func TestBooksAllowNoMinting(t *testing.T) {
	alice, hold := raftfsm.ID{1}, escrow.TransferID{2}
	l := newLedger(&raftfsm.Genesis{})
	post := func(m escrow.Movement) string { return l.post(&m, map[raftfsm.ID]bool{}) }
	post(escrow.Movement{Kind: escrow.PaidIn, To: alice, Amount: 10})
	post(escrow.Movement{ID: hold, Kind: escrow.HeldBack, From: alice, To: alice, Amount: 4})
	out := escrow.Movement{ID: hold, Kind: escrow.PaidOut, From: alice, Amount: 4}
	if first, second := post(out), post(out); first != "" || second == "" {
		t.Errorf("a payout: %q; the same again: %q", first, second)
	}
	var r Report
	l.reportBooks(&r)
	if !r.Clean() || *r.Books != (Books{Deposits: 10, Payouts: 4, Balances: 6}) {
		t.Errorf("%v, %v", r.Books, r.Deviations)
	}
	post(escrow.Movement{Kind: escrow.Minted, To: alice, Amount: 1})
	l.reportBooks(&r)
	if r.Clean() {
		t.Errorf("no deviation, although %v", r.Books)
	}
}
