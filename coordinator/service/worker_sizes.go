package service

import (
	"cmp"
	"slices"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/poolhealth"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/sandbox"
)

// usualRuns is how many domains run a build with default terms: the builder and two validators.
const usualRuns = 3

// domainSizes has the most processors and the most memory among the machines of each domain. 0 means that a machine
// has not stated its size, which is enough for every build.
type domainSizes map[string]build.Need

func (d domainSizes) add(domain string, room build.Room) {
	size := build.Need{CPUMillis: uint64(room.CPUMillis), MemoryBytes: room.MemoryBytes}
	if other, known := d[domain]; known {
		size.CPUMillis = slices.MaxFunc([]uint64{size.CPUMillis, other.CPUMillis}, compareSizes)
		size.MemoryBytes = slices.MaxFunc([]uint64{size.MemoryBytes, other.MemoryBytes}, compareSizes)
	}
	d[domain] = size
}

// compareSizes orders stated sizes, with 0 as the largest.
func compareSizes(a, b uint64) int { return cmp.Compare(a-1, b-1) }

// common returns the most processors and the most memory that usualRuns domains have, or all domains if there are fewer.
func (d domainSizes) common() (cpuMillis uint32, memoryBytes uint64) {
	if len(d) == 0 {
		return 0, 0
	}
	var processors, memories []uint64
	for _, size := range d {
		processors = append(processors, size.CPUMillis)
		memories = append(memories, size.MemoryBytes)
	}
	slices.SortFunc(processors, compareSizes)
	slices.SortFunc(memories, compareSizes)
	at := max(0, len(d)-usualRuns)
	return uint32(processors[at]), memories[at]
}

// runningSize is the declared size of a worker's assignment.
type runningSize struct {
	build.Size
	hidden bool // the caller may know of it only if it watches the worker
}

// showMachineSize adds a worker's processors and memory to out, and how much of them the builds that the caller may know of
// have declared.
func showMachineSize(st *raftfsm.State, w *build.Worker, seen *seatVisibility, out *gavelv1.Worker) {
	room := st.Sandbox(w.ID).Room
	out.CpuMillis, out.MemoryBytes = room.CPUMillis, room.MemoryBytes
	for _, r := range seen.running[w.ID] {
		if !r.hidden || !out.SeatsHidden {
			out.UsedCpuMillis += uint64(cmp.Or(r.CPUMillis, 1000))
			out.UsedMemoryBytes += cmp.Or(r.MemoryBytes, uint64(sandbox.DefaultLimits.MemoryBytes))
		}
	}
}

// takesOnlyLargeMachines reports whether a build's builder must be large enough for its size. A private pool demands
// that only if it has such a machine.
func takesOnlyLargeMachines(st *raftfsm.State, pool *build.Pool, b *build.Build) bool {
	need := b.Terms.Size.Need()
	if !b.Rules.Has(build.RuleMachineSizes) || need == (build.Need{}) {
		return false
	}
	works := poolhealth.Working(st, pool)
	return pool.Lane != build.LaneHouse || slices.ContainsFunc(st.Workers(), func(w *build.Worker) bool {
		return works(w) && st.Sandbox(w.ID).Room.Holds(need)
	})
}
