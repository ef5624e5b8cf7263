package scenarios

import (
	"strings"
	"testing"

	. "gavel/raftfsm"
	"gavel/raftfsm/build"
)

// stateRooms registers worker i with the room that letter i names: L is large, s has 100 MiB for inputs, and m has 1 GiB of memory.
func (f *farm) stateRooms(rooms string) {
	for w := range rooms {
		room := build.Room{InputBytes: 4 << 30, ImageBytes: 32 << 30, MemoryBytes: 64 << 30}
		switch rooms[w] {
		case 's':
			room.InputBytes, room.ImageBytes = 100<<20, 300<<20
		case 'm':
			room.MemoryBytes = 1 << 30
		}
		x := f.worker(w)
		f.must(f.command(f.workers[w], build.TypeRegister, &build.Register{
			Key: f.workers[w], Name: x.Name, Pool: x.Pool, Operator: x.Operator, Machine: x.Machine, Class: x.Class,
			Platforms: []string{build.PlatformHost, build.PlatformImages}, Slots: x.Slots, Sandbox: build.Sandbox{Profiles: withRoot, Room: room},
		}))
	}
}

// A worker with a small disk was given builds and seats that it could not hold, and was fined for silence.
func TestABuildGoesToWorkersWithRoom(t *testing.T) {
	for _, lane := range []build.Lane{build.LaneHouse, build.LaneSpot, build.LaneRate, build.LaneBatch, build.LaneLottery} {
		for _, c := range []struct {
			rooms       string
			mebibytes   uint64
			image, gets bool
		}{
			{"LLLLLLLs", 60, false, true},
			{"LLLLLLLs", 300, false, false},
			{"LLLLLLLs", 200, true, false}, // it may fit, and others have room
			{"LLLsssss", 200, true, true},  // so many are not left out for a doubt
			{"LLLLLLLm", 60, false, lane != build.LaneRate},
		} {
			f := newTooledFarm(t, lane, "aaaaaaaa", 0)
			f.stateRooms(c.rooms)
			id := f.awarded(func(t *build.Terms) {
				t.InputBytes = c.mebibytes << 20
				if c.image {
					inImage(t)
				}
				if lane == build.LaneRate {
					t.Size.MemoryBytes = 2 << 30
				}
			})
			if got := f.eligible(f.build(id), 7); got != (c.gets || lane == build.LaneHouse) {
				t.Errorf("%v, %+v: the last worker is eligible: %v", lane, c, got)
			}
			if b := f.ends(id, honest); b.Verdict != build.Agreed {
				t.Errorf("%v, %+v: %v", lane, c, b.Verdict)
			}
			f.snapshotRestore(1)
		}
	}
}

func TestARefusalNamesTheLackOfRoom(t *testing.T) {
	f := newTooledFarm(t, build.LaneSpot, "aaaaaaaa", 0)
	f.stateRooms("LLLsssss")
	terms := f.terms(build.LaneSpot)
	terms.InputBytes = 300 << 20
	if out := f.refused(build.CodeTooFew, f.command(f.requesters[0], build.TypeSubmit, &build.Submit{Terms: terms})); !strings.Contains(out, "without room for the 300 MiB") {
		t.Errorf("the outcome is %+v", out)
	}
}

func TestALeasedWorkerKeepsItsRoom(t *testing.T) {
	f := newTooledFarm(t, build.LaneLease, strings.Repeat("a", 10), build.RulesTolerant)
	w := f.buyLease(0, 2, credit)
	f.must(f.rulesCommand(build.RulesShared, 3))
	f.stateRooms(strings.Repeat("L", 10))
	if f.worker(w).LeasedTo == (ID{}) {
		t.Error("the first statement of a room costs the worker its rent")
	}
	f.stateRooms(strings.Repeat("s", 10))
	if f.worker(w).LeasedTo != (ID{}) {
		t.Error("a worker that has lowered its room keeps its rent")
	}
}
