package sim

import (
	"slices"

	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// This file has the lies about a machine's size that a worker's configuration cannot tell. A real worker states the
// processors of the test's host, so the test registers each worker again with that worker's key.

// cpuMillisOf returns the processors of a rank, in thousandths.
func cpuMillisOf(rank int) uint32 { return 2000 << (2 * rank) }

// misstateSizes has each honest worker state the processors of its rank. The liars state those of the highest rank, or
// only a slot's processor and memory if they hide their size. It returns how to undo that.
func (e *episode) misstateSizes() (undo func()) {
	before := map[*machine]build.Room{}
	lying := map[*machine]build.Room{}
	e.farm.nodes[0].machine().Read(func(s *raftfsm.State) {
		for _, m := range e.machines {
			before[m] = s.Sandbox(m.signer.ID).Room
		}
	})
	for m, room := range before {
		room.CPUMillis = cpuMillisOf(m.rank)
		if e.lie == hideSize && m.rank == claimed {
			room.CPUMillis = 1000
			room.MemoryBytes = 2 << 30
		}
		lying[m] = room
	}
	e.stateRooms(lying)
	return func() { e.stateRooms(before) }
}

// stateRooms changes the room in each worker's registration.
func (w *world) stateRooms(rooms map[*machine]build.Room) {
	for _, m := range w.machines {
		var offer build.Register
		w.farm.nodes[0].machine().Read(func(s *raftfsm.State) {
			r, _ := s.Worker(m.signer.ID)
			offer = build.Register{
				Key: m.signer.Public, Name: r.Name, Pool: r.Pool, Operator: r.Operator, Machine: r.Machine, Class: r.Class,
				Platforms: slices.Clone(r.Platforms), MinFee: r.MinFee, Slots: r.Slots, Stake: m.stake, Sandbox: s.Sandbox(m.signer.ID),
			}
		})
		offer.Sandbox.Room = rooms[m]
		c := must(w.farm.dial(w.ctx, m.host, m.signer, 0))
		must(c.Do(w.ctx, build.TypeRegister, &offer))
		must(0, c.Close())
	}
}
