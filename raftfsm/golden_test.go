package raftfsm

import (
	"fmt"
	"testing"

	"gavel/raftfsm/build"
)

// A release must make of an old log the state that earlier releases made of it: else
// coordinators disagree while a farm is upgraded, and no audit of an old log succeeds.
//
// The hashes were made before the state was divided into concerns. They also change
// with the random commands that the test sends: who changes those alone takes the new
// hashes from a run of the state machine as it was.
func TestStateHashesStayTheSame(t *testing.T) {
	for _, c := range []struct {
		seed        uint64 // an even one stands for the first rules, an odd one for the second
		hash, chain string
	}{
		{16, "2291484636954f95976b6b368f7f9ea18a7c3b34ba17a680e85d145c6cffaa5b", "c6eeb1d1e473b7ac6302fbc26937348b5b2a29b2834ee4698d1ad3b12536d0b3"},
		{17, "cc756cfc2b5a95ffb76a2edc3ea890f3f7ef16660fe4e27749148d9a98cda968", "960fd869491e346be233ea2b260dd9332e6dc923d620fe5e4de6030c683c1a76"},
	} {
		f := newChaos(t, build.LaneSpot, true, c.seed, 1)
		for f.applied < 4_000 {
			f.step()
		}
		_, hash := f.replicas[0].Applied()
		if got := fmt.Sprintf("%x", hash); got != c.hash {
			t.Errorf("seed %d: the state hash is %s, want %s", c.seed, got, c.hash)
		}
		if got := fmt.Sprintf("%x", f.state().evidence.Chain); got != c.chain {
			t.Errorf("seed %d: the chain over %d entries ends in %s, want %s", c.seed, f.index, got, c.chain)
		}
	}
}

// Rules 9 are released. These hashes come from the state machine of that release, beabdd49.
func TestRules9ReachTheReleasedStates(t *testing.T) {
	for lane, want := range map[build.Lane]string{
		build.LaneSpot:  "b868ce7e32967b5aa99522268222e243c8bb327a6330e0f06e81e5e4e66c72ff",
		build.LaneHouse: "cea6c17688db4726513df79d341bb24be3b2728108f67c324d6de5b8c4659764",
	} {
		f := newChaosUnder(t, build.RulesAssured, lane, lane != build.LaneHouse, 18, 1)
		for f.applied < 12_000 {
			f.step()
		}
		if _, hash := f.replicas[0].Applied(); fmt.Sprintf("%x", hash) != want {
			t.Errorf("%v: the state hash is %x, want %s", lane, hash, want)
		}
	}
}
