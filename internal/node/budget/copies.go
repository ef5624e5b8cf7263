package budget

import (
	"maps"
	"math"
	"math/bits"
	"slices"
	"time"

	"gavel/cas"
)

// ages adds up bytes by the time of their last use. Its memory does not grow with the number of items.
type ages struct {
	now   time.Time
	bytes map[time.Duration]int64
	total int64
}

func newAges() *ages { return &ages{now: time.Now(), bytes: map[time.Duration]int64{}} }

// of returns an age, rounded down to ageBits.
func (a *ages) of(used time.Time) time.Duration {
	age := max(0, a.now.Sub(used))
	cut := max(0, bits.Len64(uint64(age))-ageBits)
	return age >> cut << cut
}

func (a *ages) add(used time.Time, bytes int64) {
	a.bytes[a.of(used)] += bytes
	a.total += bytes
}

// cut returns the lowest age whose items do not all fit into room with the younger ones, and the room that is left for them.
func (a *ages) cut(room int64) (age time.Duration, left int64) {
	for _, age = range slices.Sorted(maps.Keys(a.bytes)) {
		if a.bytes[age] > room {
			return age, room
		}
		room -= a.bytes[age]
	}
	return math.MaxInt64, room
}

// newest returns a function that accepts the most recently used items, as far as they fit into room. It is nil if none can.
func (a *ages) newest(room int64) func(used time.Time, bytes int64) bool {
	if a.total == 0 || room <= 0 {
		return nil
	}
	last, left := a.cut(room)
	return func(used time.Time, bytes int64) bool {
		age := a.of(used)
		if age > last || bytes > room || age == last && bytes > left {
			return false
		}
		room -= bytes
		if age == last {
			left -= bytes
		}
		return true
	}
}

// Evicts reports whether a last use is so old that this store has evicted for it.
func (e *Evictor) Evicts(used time.Time) bool {
	// Another coordinator may have recorded the same use a little later.
	return e.horizon.Load() > 0 && used.Add(-UseEvery(e.Budget.config.Lease())).UnixMilli() <= e.horizon.Load()
}

// ChooseBlobs says which blobs of another coordinator are worth a copy. lacking lists those that this store lacks.
// Leased ones may push out others. The rest gets the room below the high mark, the most recently used first, unless it
// would only be evicted again. The result is nil if there is nothing to copy.
func (e *Evictor) ChooseBlobs(lacking func(visit func(cas.Digest, time.Time))) func(cas.Digest, time.Time) bool {
	b, all, leased := e.Budget, newAges(), int64(0)
	isLeased := func(used time.Time) bool { return all.now.Sub(used) < b.config.Lease() }
	lacking(func(d cas.Digest, used time.Time) {
		if isLeased(used) {
			leased += b.Cost(d)
		} else if e.Evicts(used) {
			e.leftOut.Store(true)
			return
		}
		all.add(used, b.Cost(d))
	})
	room, evictable := -b.excess(highPercent, 2), b.evictableBytes()
	if leased <= evictable-b.excess(100, 1) {
		room = max(room, leased)
	} else { // the store is too small for the farm, and must still take the next writes
		room = min(leased, evictable-b.excess(lowPercent, 3))
	}
	if all.total > room {
		e.leftOut.Store(true)
	}
	fits := all.newest(room)
	if fits == nil {
		return nil
	}
	return func(d cas.Digest, used time.Time) bool {
		return (isLeased(used) || !e.Evicts(used)) && fits(used, b.Cost(d))
	}
}

// LeftOut reports whether ChooseBlobs has ever refused a blob.
func (e *Evictor) LeftOut() bool { return e.leftOut.Load() }
