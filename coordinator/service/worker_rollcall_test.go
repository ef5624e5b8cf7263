package service

import (
	"testing"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/testkit/fsmtest"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

func (f *farm) called() (n int) {
	f.FSM.Read(func(st *raftfsm.State) {
		for _, w := range st.Workers() {
			if p := st.Presence(w.ID); p.Called() {
				n++
			}
		}
	})
	return n
}

// Workers that died while their coordinator was down were once idle for ever.
func TestSweepCallsWorkersWithoutAConnection(t *testing.T) {
	f := newFarm(t)
	end := f.server.connected.open(fsmtest.Key(workerName(0)).ID())
	last := f.server.callUnconnected(t.Context(), nil)
	if f.called() != workersOfFarm-1 {
		t.Fatalf("%d workers are called, want all but the connected one", f.called())
	}
	f.Apply(f.Command(fsmtest.Key(workerName(1)), build.TypeUpdate, &build.Update{Platforms: []string{"host"}}))
	f.server.callUnconnected(t.Context(), last)
	if f.called() != workersOfFarm-2 {
		t.Error("a worker that has just answered is called again")
	}
	f.server.connected.open(fsmtest.Key(workerName(0)).ID())(true)
	if len(f.server.connected.takeClosed()) > 0 {
		t.Error("a worker counts as closed although it has another stream")
	}
	end(true)
	if len(f.server.connected.takeClosed()) != 1 || len(f.server.connected.list()) > 0 {
		t.Error("the end of a worker's last stream is not noted")
	}
}

func TestDemandCountsForAWhile(t *testing.T) {
	f, now := newFarm(t), time.Now()
	f.submit(newProject(t, "source"), "house")
	f.server.now = func() time.Time { return now }
	own := f.server.SlotsWanted(t.Context())["house"]
	for _, r := range []struct {
		by            string
		source, slots uint32
	}{{"requester", 1, 99}, {"requester", 1, 30}, {"requester", 2, 12}, {"stranger", 3, 1000}} {
		check(t, f.server.TakeDemand(fsmtest.Key(r.by).ID(), &gavelv1.DemandReport{Source: uint64(r.source), Slots: map[string]uint32{"house": r.slots, "none": 1}}))
	}
	if got := f.server.SlotsWanted(t.Context()); own == 0 || got["house"] != own+42 || got["none"] != 0 {
		t.Errorf("the pools want %v, and the build alone %d", got, own)
	}
	check(t, f.server.TakeDemand(fsmtest.Key("requester").ID(), &gavelv1.DemandReport{Source: 1}))
	if got := f.server.SlotsWanted(t.Context())["house"]; got != own+12 {
		t.Errorf("after an empty report %d slots are wanted, want %d", got, own+12)
	}
	now = now.Add(demandLasts)
	if f.server.SlotsWanted(t.Context())["house"] != own {
		t.Error("the report of a front end that has ended still counts")
	}
}
