package raftfsm

import (
	"slices"
	"testing"
)

// A rehearsal must give the outcomes and the money of the state machine that farms run: it differs
// only in signatures, hashes and records.
func TestRehearsalKeepsEveryRule(t *testing.T) {
	f, _ := spot(t)
	_, snapshot := f.replicas[0].Snapshot()
	r, err := Rehearse(f.genesis, snapshot)
	check(t, err)
	f.replicas = append(f.replicas[:1], &FSM{genesis: f.genesis, state: r.state, changed: make(chan struct{})})
	for range 2 { // send compares the outcomes
		id := f.submit(0, f.terms(f.genesis.Pools[0].Lane))
		f.auctioned(id, prices(8)...)
		f.run(id, honest)
		f.deliver(id)
	}
	if farm, rehearsed := f.state().ledger.Accounts(), r.State().Ledger().Accounts(); !slices.Equal(farm, rehearsed) {
		t.Errorf("accounts are\n%+v\nrehearsed\n%+v", farm, rehearsed)
	}
	check(t, r.State().Ledger().Check())
}
