package raftfsm

import (
	"testing"

	"gavel/raftfsm/build"
)

// The oracle applies the answers: they were unhurried if the auction is still in its phase.
func TestAnswersAreUnhurriedUntilTheyEndAPhase(t *testing.T) {
	f, _ := spot(t)
	id := f.opened(build.LaneSpot)
	check := func(commands ...build.Command) {
		t.Helper()
		before, unhurried := f.build(id).Clone(), f.state().Unhurried(commands)
		f.send(commands...)
		after := f.build(id)
		if same := after.State == before.State && after.RevealsDone == before.RevealsDone; same != unhurried {
			t.Fatalf("unhurried: %t, but the build went from %v to %v, and its reveals are done: %t", unhurried, before.State, after.State, after.RevealsDone)
		}
	}
	first, second, third := f.sealBid(id, 0, prices(8)[0], 1000), f.sealBid(id, 1, prices(8)[1], 1000), f.sealBid(id, 2, prices(8)[2], 1000)
	check(f.passCommand(id, 3))
	check(f.passCommand(id, 4), f.joint(5, f.passCommand(id, 5)))
	check(f.passCommand(id, 6), f.joint(7, f.passCommand(id, 7)))
	f.wantState(id, build.Revealing)
	check(first)
	check(second, third)
}

func TestOtherCommandsAreHurried(t *testing.T) {
	f, _ := spot(t)
	id := f.opened(build.LaneSpot)
	start := f.command(f.workers[0], build.TypeStart, &build.LeaseRef{Build: id})
	if !f.state().Unhurried([]build.Command{start, f.passCommand(id, 0)}) {
		t.Error("a start and a first pass are hurried")
	}
	for name, m := range map[string]build.Command{
		"a commitment":     {Type: build.TypeCommit},
		"a short bid":      {Type: build.TypeBid, Payload: []byte{1}},
		"an unknown build": f.command(f.workers[0], build.TypePass, &build.Pass{}),
		"a damaged joint":  {Type: build.TypeJoint, Payload: []byte{1}},
	} {
		if f.state().Unhurried([]build.Command{start, m}) {
			t.Errorf("%s is unhurried", name)
		}
	}
}
