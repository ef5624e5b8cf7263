package scenarios

import (
	"bytes"
	"slices"
	"testing"

	. "gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// joint puts commands of one worker under one signature.
func (f *farm) joint(w int, parts ...build.Command) build.Command {
	var m build.Joint
	for _, p := range parts {
		m.Answers = append(m.Answers, build.JointAnswer{Type: p.Type, Payload: p.Payload})
	}
	return f.command(f.workers[w], build.TypeJoint, &m)
}

// The oracle is the same farm, which gets each answer as a command of its own.
func TestJointAnswersDoWhatSingleOnesDo(t *testing.T) {
	var records [2][]byte
	var codes [2][]build.Code
	for i, together := range []bool{false, true} {
		f, _ := spot(t)
		revealing, passed, bid := f.opened(build.LaneSpot), f.submit(1, f.terms(build.LaneSpot)), f.submit(1, f.terms(build.LaneSpot))
		f.duties()
		reveal := f.sealBid(revealing, 0, prices(8)[0], 1000)
		f.sealBid(revealing, 1, prices(8)[1], 1000)
		f.othersPass(revealing)
		answers := []build.Command{
			f.bidCommand(revealing, 0), reveal, f.passCommand(passed, 0), f.bidCommand(passed, 0), f.bidCommand(bid, 0),
			f.command(f.workers[0], build.TypeBid, &build.LeaseRef{}), // too short for a bid
		}
		if together {
			subject := f.must(f.joint(0, answers...))
			for _, code := range subject[:len(answers)] {
				codes[i] = append(codes[i], build.Code(code))
			}
		} else {
			for _, out := range f.send(answers...) {
				codes[i] = append(codes[i], out.Code)
			}
		}
		f.same()
		for _, id := range []ID{revealing, passed, bid} {
			records[i] = append(records[i], wire.Encode(f.build(id))...)
		}
	}
	want := []build.Code{build.CodeWrongState, build.Done, build.Done, build.CodeExists, build.Done, build.CodeMalformed}
	if !slices.Equal(codes[0], want) || !slices.Equal(codes[1], want) {
		t.Errorf("single answers get %v and joint ones %v, want %v", codes[0], codes[1], want)
	}
	if !bytes.Equal(records[0], records[1]) {
		t.Error("joint answers leave other builds than single ones")
	}
}

func TestAJointCommandHasOnlyAnswersToAuctions(t *testing.T) {
	f, _ := spot(t)
	id := f.opened(build.LaneSpot)
	pass := f.passCommand(id, 0)
	f.refused(build.CodeMalformed, f.joint(0, pass, f.command(f.workers[0], build.TypeStake, &build.Stake{Amount: -1})))
	f.refused(build.CodeMalformed, f.joint(0, f.joint(0, pass)))
	if !f.offered(id, 0) {
		t.Error("a refused command has changed the auction")
	}

	f, _ = spotUnder(t, build.RulesShared)
	id = f.opened(build.LaneSpot)
	f.refused(build.CodeMalformed, f.joint(0, f.bidCommand(id, 0)))
	if !f.offered(id, 0) {
		t.Error("rules 11 have taken a joint bid")
	}
}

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
