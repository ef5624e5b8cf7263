package scenarios

import (
	"slices"
	"testing"

	. "gavel/raftfsm"
	"gavel/raftfsm/build"
)

// A rehearsal must give the outcomes and the money of the state machine that farms run: it differs
// only in signatures, hashes and records.
func TestRehearsalKeepsEveryRule(t *testing.T) {
	f, _ := spot(t)
	_, snapshot := f.replicas[0].Snapshot()
	r, err := Rehearse(f.genesis, snapshot)
	check(t, err)
	rehearse := func(index uint64, entry []byte) []build.Outcome { return r.Apply(index, entry).Outcomes }
	f.replicas = append(f.replicas[:1], &replica{apply: rehearse})
	for range 2 { // send compares the outcomes
		id := f.submit(0, f.terms(f.genesis.Pools[0].Lane))
		f.auctioned(id, prices(8)...)
		f.run(id, honest)
		f.deliver(id)
	}
	if farm, rehearsed := f.state().Ledger().Accounts(), r.State().Ledger().Accounts(); !slices.Equal(farm, rehearsed) {
		t.Errorf("accounts are\n%+v\nrehearsed\n%+v", farm, rehearsed)
	}
	check(t, r.State().Ledger().Check())
}
