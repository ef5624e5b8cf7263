package raftfsm

import (
	"testing"

	"gavel/raftfsm/beacon"
)

// A replay proves each signature under the key that was the group's then.
func TestReplayProvesUnderEachKey(t *testing.T) {
	d := &deferred{}
	a, b := beacon.GroupKey{1}, beacon.GroupKey{2}
	for i, key := range []beacon.GroupKey{a, a, b, a, b} {
		if err := d.beacon(key, []byte{byte(i)}, beacon.Signature{byte(i)}); err != nil {
			t.Fatal(err)
		}
	}
	r := &Replay{proofs: d}
	if len(d.open) != 2 || len(d.open[0].msgs) != 3 || len(d.open[1].msgs) != 2 || r.Unproven() != 5 {
		t.Errorf("%d keys, %d signatures", len(d.open), r.Unproven())
	}
	if forged := r.Prove(); len(forged) != 5 || r.Unproven() != 0 { // none of these is anybody's
		t.Errorf("%d are found forged", len(forged))
	}
}
