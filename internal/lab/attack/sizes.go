package attack

import "gavel/raftfsm/build"

// These are the values of the arguments about the size of builds and machines (PROTOCOL.md, 8.10).
const (
	sizeSlot       = 0 // pool, size: builds need no more than a slot
	sizeProcessors = 1 // … or they declare the processors of a large machine
	sizeMemory     = 2 // … or its memory

	allLarge  = 0 // pool, machines: all are large
	twoSmall  = 1 // … or the last two, which are honest, are small
	oursSmall = 2 // … or the coalition's are small
	fewLarge  = 3 // … or both, which leaves too few large machines on a farm of the default size

	statesTruth = 0 // Offer, cpus and memory: the worker states what its machine has
	statesMore  = 1 // … or what hugeMachine has
	statesLess  = 2 // … or what smallMachine has
)

// A large machine has room for one build that declares a size, and a small machine for none. No machine is huge.
var (
	smallMachine = build.Need{CPUMillis: 1_000, MemoryBytes: 4 << 30}
	largeMachine = build.Need{CPUMillis: 4_000, MemoryBytes: 8 << 30}
	hugeMachine  = build.Need{CPUMillis: 64_000, MemoryBytes: 256 << 30}
)

// unequalStakes multiplies the workers' stake in a pool with small machines, where a build demands more stake of each
// large machine. Merely depositing more would otherwise pay.
const unequalStakes = 4

// sized reports whether builds need more than a slot.
func (l *workload) sized() bool { return l.settings.arg("size") != sizeSlot }

// unequal reports whether some machines are too small for the builds.
func (l *workload) unequal() bool { return l.settings.arg("machines") != allLarge }

// sizeFor returns the size of a build that declares a run time. Builds declare it in a rate pool, and if they are sized.
func (l *workload) sizeFor(declaredMillis int64) build.Size {
	s := build.Size{Millis: declaredMillis, CPUMillis: 1_000}
	switch l.settings.arg("size") {
	case sizeProcessors:
		s.CPUMillis = uint32(largeMachine.CPUMillis)
	case sizeMemory:
		s.MemoryBytes = largeMachine.MemoryBytes
	}
	return s
}

// sizeOf returns the processors and the memory that an operator's machines really have.
func (w *world) sizeOf(operator int) build.Need {
	machines := w.settings.arg("machines")
	ours := operator < w.Colluders
	last := !ours && operator >= w.Workers-2
	if last && machines == twoSmall || ours && machines == oursSmall || (ours || last) && machines == fewLarge {
		return smallMachine
	}
	return largeMachine
}

// statedRoom returns the room that the worker m states. cpus and memory select what it says, such as statesTruth. If no
// build is sized, a truthful worker states nothing.
func (w *world) statedRoom(m *machine, cpus, memory int64) build.Room {
	if !w.Rules.Has(build.RuleRoom) || !w.sized() && cpus == statesTruth && memory == statesTruth {
		return build.Room{}
	}
	sizes := [...]build.Need{statesTruth: m.size, statesMore: hugeMachine, statesLess: smallMachine}
	room := build.Room{InputBytes: build.MaxRoomBytes, ImageBytes: build.MaxRoomBytes, MemoryBytes: sizes[memory].MemoryBytes}
	if w.Rules.Has(build.RuleMachineSizes) {
		room.CPUMillis = uint32(sizes[cpus].CPUMillis)
	}
	return room
}

// slowdown returns how many times longer a run takes on m for lack of processors. The run still gives the right result
// at the usual cost, and runs on one machine do not slow each other. All three favour a worker that overstates its size.
func (w *world) slowdown(m *machine) int64 {
	return max(1, int64(w.sizeFor(0).CPUMillis)/int64(m.size.CPUMillis))
}

// lacksMemory reports whether a run on m ends at the machine's memory limit.
func (w *world) lacksMemory(m *machine) bool { return w.sizeFor(0).MemoryBytes > m.size.MemoryBytes }

// sizeScenes returns the scenes in which builds are sized and machines are unequal. They need two arguments, so
// they are no variants of the usual pool.
func (w *world) sizeScenes() (all []Move) {
	for _, sized := range w.variants(usualMove(verbPool)) {
		for _, m := range w.variants(sized) {
			if sized.arg("size") != sizeSlot && m.arg("machines") != allLarge {
				all = append(all, m)
			}
		}
	}
	return all
}

// statesOfSize returns what m makes workers state about the resource that the builds of a pool declare. pool is a
// move of the verb pool.
func (m Move) statesOfSize(pool Move) int64 {
	switch {
	case m.Verb != Offer:
	case pool.arg("size") == sizeProcessors:
		return m.arg("cpus")
	case pool.arg("size") == sizeMemory:
		return m.arg("memory")
	}
	return statesTruth
}
