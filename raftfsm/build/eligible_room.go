package build

import (
	"math/bits"
	"slices"

	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// A worker states its room, so that builds which it cannot hold go to others (RuleRoom). In a pool with prices the worker
// would be fined for such a build, and it cannot decline a seat or an award by rate. docs/spec/PROTOCOL.md, 8.8, has the reasons.

// Room is the space for inputs, image and memory that a worker's machine has for one build, and its processors. The zero
// Room is enough for every build.
type Room struct {
	InputBytes, ImageBytes, MemoryBytes uint64
	// CPUMillis is the machine's processors in thousandths, or 0 if the worker has not stated them. It may be set only under
	// RuleMachineSizes.
	CPUMillis uint32
}

// processorsFollow is a bit in the encoding of Room.MemoryBytes. It is set if Room.CPUMillis follows. Older rules refuse
// it as too much memory.
const processorsFollow = 1 << 63

// Code encodes or decodes the value in its canonical form.
func (r *Room) Code(c *wire.Coder) { r.code(c, true) }

func (r *Room) code(c *wire.Coder, withProcessors bool) {
	c.U64(&r.InputBytes)
	c.U64(&r.ImageBytes)
	memory := r.MemoryBytes
	if r.CPUMillis > 0 {
		memory |= processorsFollow
	}
	c.U64(&memory)
	if withProcessors && memory&processorsFollow != 0 {
		memory &^= processorsFollow
		c.U32(&r.CPUMillis)
		if c.Err() == nil && (r.CPUMillis == 0 || r.CPUMillis > MaxCPUMillis) {
			c.Refuse("a worker must state 1 to %d thousandths of a processor, or none", MaxCPUMillis)
		}
	}
	if c.Decoding() {
		r.MemoryBytes = memory
	}
	if c.Err() == nil && max(r.InputBytes, r.ImageBytes, memory) > MaxRoomBytes {
		c.Refuse("a worker's room must be at most %d bytes", uint64(MaxRoomBytes))
	}
}

const (
	// MaxRoomBytes is the largest value for each field of a Room. It equals the limit of Terms.InputBytes.
	MaxRoomBytes = 1 << 50
	// leastBulkBytes is the size up to which a build's inputs or memory are assumed to fit on every machine. It is the size
	// of the smallest cache that a worker can have.
	leastBulkBytes = 1 << 20
	// unpackedTimes is the approximate factor by which an unpacked image on a worker's disk is larger than the image in the
	// store.
	unpackedTimes = 3
	// doubtfulShare limits how many independent parties may be excluded from a build whose fit on their machines is
	// uncertain. With the value 4, at most a quarter of the parties are excluded. Colluders can claim any amount of space
	// and so always remain. Excluding many parties would therefore raise the colluders' share.
	doubtfulShare = 4
)

// Below reports whether r has less space than other for inputs, for the image or for memory, or has stated fewer
// processors. The zero Room counts as unlimited.
func (r Room) Below(other Room) bool {
	fewer := r.CPUMillis > 0 && r.CPUMillis < other.CPUMillis
	return r != Room{} && (other == Room{} || fewer || r.InputBytes < other.InputBytes || r.ImageBytes < other.ImageBytes || r.MemoryBytes < other.MemoryBytes)
}

// TooSmall reports whether a build's inputs certainly do not fit into r. inputBytes includes the build's image.
func (r Room) TooSmall(platform string, inputBytes uint64) bool {
	if platform == PlatformHost {
		return r != Room{} && inputBytes > r.InputBytes
	}
	return r != Room{} && inputBytes > r.InputBytes+r.ImageBytes
}

// sizeClass is the space and memory that a build needs, rounded up to powers of two, so that builds of similar size have the
// same eligible workers. The zero value fits on every machine.
type sizeClass struct{ inputBytes, memoryBytes uint64 }

func bulkOf(rules Rules, t *Terms) sizeClass {
	up := func(n uint64) uint64 {
		if n <= leastBulkBytes || !rules.Has(RuleRoom) || len(t.Value.Steps) == 0 { // only terms with prices have a value
			return 0
		}
		return 1 << bits.Len64(n-1)
	}
	if needOf(rules, t).MemoryBytes > 0 { // withinSize compares the exact size
		return sizeClass{inputBytes: up(t.InputBytes)}
	}
	return sizeClass{up(t.InputBytes), up(t.Size.MemoryBytes)}
}

// cannotHold reports whether a machine with the space r is too small for every build in the size range b. It tests the
// smallest input size in that range.
func (r Room) cannotHold(platform string, b sizeClass) bool {
	return b.inputBytes > 0 && r.TooSmall(platform, b.inputBytes/2+1)
}

// surelyHolds reports whether a machine with the space r is large enough for every build in the size range b. A build's
// terms do not say how much of its input is the container image, so surelyHolds assumes the worst case.
func (r Room) surelyHolds(platform string, b sizeClass) bool {
	return r == Room{} || b.inputBytes <= r.InputBytes && b.memoryBytes <= r.MemoryBytes && (platform == PlatformHost || b.inputBytes*unpackedTimes <= r.ImageBytes)
}

// withRoom excludes the workers whose machines are too small for the build, by making them appear to have no stake. It
// returns a function that gives 0 for these workers, and calls the argument `stake` for all others. The safeguards
// against workers that limit their stake then also cover workers that claim a small machine. The second result is the
// number of excluded workers.
func (e *Env) withRoom(rules Rules, t *Terms, members []*Worker, stake stakeOf) (stakeOf, int) {
	b := bulkOf(rules, t)
	doubtful := func(w *Worker) bool { return !e.Sandbox(w.ID).Room.surelyHolds(t.Platform, b) }
	if b == (sizeClass{}) || !slices.ContainsFunc(members, doubtful) {
		return stake, 0
	}
	able := slices.DeleteFunc(slices.Clone(members), func(w *Worker) bool { return e.Sandbox(w.ID).Room.cannotHold(t.Platform, b) })
	sure := slices.DeleteFunc(slices.Clone(able), doubtful)
	all, left := e.fieldOf(able).Domains, e.fieldOf(sure).Domains
	if (all-left)*doubtfulShare <= all && left >= e.Pool.LeastDomains(t.Validators) {
		able = sure
	}
	has := make(map[ID]bool, len(able))
	for _, w := range able {
		has[w.ID] = true
	}
	return func(w *Worker) escrow.Credits {
		if !has[w.ID] {
			return 0
		}
		return stake(w)
	}, len(members) - len(able)
}
