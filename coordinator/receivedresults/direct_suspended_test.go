package receivedresults

import (
	"bytes"
	"encoding/binary"
	"testing"

	"gavel/coordinator/service"
	"gavel/internal/testkit/audittest"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// Nobody checks a direct answer before Bazel has it, so a suspended worker gives none.
func TestSuspendedWorkerIsNotFound(t *testing.T) {
	world, err := audittest.New(audittest.Options{Seed: 1})
	if err != nil {
		t.Fatal(err)
	}
	farm := new(service.Server)
	if farm.FSM, err = raftfsm.New(world.Genesis); err != nil {
		t.Fatal(err)
	}
	snapshot := world.Snapshot()
	restore := func() {
		if err := farm.FSM.Restore(bytes.NewReader(snapshot)); err != nil {
			t.Fatal(err)
		}
	}
	restore()
	var forger *build.Worker // the world's private pool has outvoted one
	var points uint32
	farm.FSM.Read(func(st *raftfsm.State) {
		for _, w := range st.Workers() {
			if n, _ := st.PenaltyPoints(w.ID); n > 0 {
				forger, points = w, n
			}
		}
	})
	if forger == nil {
		t.Fatal("no worker has penalty points")
	}
	field := snapshot[bytes.LastIndex(snapshot, binary.BigEndian.AppendUint32(forger.ID[:], points))+len(forger.ID):]
	for points, want := range map[uint32]bool{build.SuspensionPoints - 1: true, build.SuspensionPoints: false} {
		binary.BigEndian.PutUint32(field, points)
		restore()
		d := NewDirect(farm, new(Book))
		d.add(&workerStream{worker: forger.ID, ctx: t.Context()})
		if _, found := d.find(forger.Pool, build.ID{}, forger.Platforms[0], build.Need{}, 2, false); found != want {
			t.Errorf("with %d points the worker is found: %v", points, found)
		}
	}
}
