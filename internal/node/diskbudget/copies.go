package diskbudget

import (
	"maps"
	"math"
	"math/bits"
	"slices"
	"time"

	"gavel/cas"
)

// ageHistogram sums up bytes by the time since their last use. Its memory does not grow with the number of items.
type ageHistogram struct {
	now   time.Time
	bytes map[time.Duration]int64
	total int64
}

func newAges() *ageHistogram { return &ageHistogram{now: time.Now(), bytes: map[time.Duration]int64{}} }

// bucket returns the time since used, rounded down to ageBits significant bits.
func (a *ageHistogram) bucket(used time.Time) time.Duration {
	age := max(0, a.now.Sub(used))
	cut := max(0, bits.Len64(uint64(age))-ageBits)
	return age >> cut << cut
}

func (a *ageHistogram) add(used time.Time, bytes int64) {
	a.bytes[a.bucket(used)] += bytes
	a.total += bytes
}

// cutoff fills the space `room` with items from the youngest to the oldest. It returns the first age whose items do not
// all fit, and the space that is left for the items of that age. If all items fit, the age is math.MaxInt64.
func (a *ageHistogram) cutoff(room int64) (age time.Duration, left int64) {
	for _, age = range slices.Sorted(maps.Keys(a.bytes)) {
		if a.bytes[age] > room {
			return age, room
		}
		room -= a.bytes[age]
	}
	return math.MaxInt64, room
}

// newest returns a filter that accepts the most recently used items until room is used up. It returns nil if there are
// no items or no room.
func (a *ageHistogram) newest(room int64) func(used time.Time, bytes int64) bool {
	if a.total == 0 || room <= 0 {
		return nil
	}
	last, left := a.cutoff(room)
	return func(used time.Time, bytes int64) bool {
		age := a.bucket(used)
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

// Evicts reports whether a blob that was last used at the given time is as old as blobs that this store has already
// evicted.
func (e *Evictor) Evicts(used time.Time) bool {
	// Another coordinator may have recorded the same use a little later.
	return e.horizon.Load() > 0 && used.Add(-UseEvery(e.Budget.config.Lease())).UnixMilli() <= e.horizon.Load()
}

// ChooseBlobs returns a filter for the blobs that are worth copying from another coordinator, or nil if none are. The
// function `lacking` enumerates the blobs that this store does not have, with their last uses.
//
// Blobs that were used within Config.Lease are accepted as far as evicting older blobs can make room for them. Other
// blobs only fill the space up to the point at which eviction begins, and must be newer than those that this store has
// already evicted. In both groups the most recently used blobs come first.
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

// LeftOut reports whether ChooseBlobs has ever declined to copy a blob from another coordinator.
func (e *Evictor) LeftOut() bool { return e.leftOut.Load() }
