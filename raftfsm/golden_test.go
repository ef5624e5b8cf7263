package raftfsm

import (
	"fmt"
	"testing"

	"gavel/raftfsm/auction"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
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

// Rules 10 are released. These hashes come from the state machine of that release, 0b7fcf57.
func TestRules10ReachTheReleasedStates(t *testing.T) {
	for lane, want := range map[build.Lane]string{
		build.LaneSpot:  "c60177efe65777b0f25c4b184a216211450139df6d66f5bbb45d98b9f33f277f",
		build.LaneHouse: "ff8dd1170bb85b590bcf5a0ff8ee0e5a8739c54fe7c9fbb4e2f990f158fe6e36",
	} {
		f := newChaosUnder(t, build.RulesTolerant, lane, lane != build.LaneHouse, 18, 1)
		f.promise = true
		done := map[build.Type]int{}
		for f.applied < 12_000 {
			f.step()
			if f.rng.IntN(8) == 0 {
				if m := f.ofRules10(); f.send(m)[0].Code == build.Done {
					done[m.Type]++
				}
			}
		}
		if len(done) != 5 {
			t.Errorf("%v: the farm took only these commands of rules 10: %v", lane, done)
		}
		if _, hash := f.replicas[0].Applied(); fmt.Sprintf("%x", hash) != want {
			t.Errorf("%v: the state hash is %x, want %s", lane, hash, want)
		}
	}
}

// ofRules10 returns a random command that rules 10 have brought, or that they treat in a new way.
func (c *chaos) ofRules10() build.Command {
	n := c.rng.IntN(12)
	switch c.rng.IntN(8) {
	case 0:
		return c.command(key("coordinator", n%3), build.TypeRetain, &build.Retain{Keys: build.Periods{int64(n) * 3_600_000}})
	case 1:
		fee := escrow.Credits(n) * credit / 20
		return c.command(c.admin, build.TypeSetPool, &build.SetPool{Name: c.anyPool().Name, Default: n%2 == 0,
			Prices: build.Prices{Set: c.lane != build.LaneHouse, AuctioneerFee: fee / 10, ValidatorFee: fee, UploadFee: fee / 10}})
	case 2:
		return c.timeoutCommand(int64(2+n) * 1_000)
	case 3:
		k := c.workers[n%3]
		w, _ := c.state().Worker(build.AccountID(k))
		return c.command(k, build.TypeRegister, &build.Register{Key: k, Name: w.Name, Pool: w.Pool, Operator: w.Operator, Machine: w.Machine,
			Class: []string{w.Class, "linux/amd64", "linux/amd64/v3/host-other"}[n/4], Platforms: w.Platforms, Slots: w.Slots})
	}
	t := c.randomTerms()
	if t.Reserve > 0 {
		t.ValueAtRisk = escrow.Credits(n%3) * 4 * credit
		t.Value = auction.ValueFunction{Steps: []auction.Step{{Value: t.Reserve}, {StartMillis: 2_000, Value: t.Reserve / 2}}}
		t.Budget += 4 * credit
	}
	return c.command(c.requesters[n%2], build.TypeSubmit, &build.Submit{Terms: t})
}
