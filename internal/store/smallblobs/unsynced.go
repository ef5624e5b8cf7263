package smallblobs

import (
	"maps"
	"math"
	"sync/atomic"
	"time"

	"gavel/cas"
)

// unsynced knows which blobs may be only in memory. The engine shows a batch before it is on the disk, and goes on
// showing one that the disk has refused. A client that tries again must not hear that such a blob is there.
type unsynced struct {
	failed atomic.Pointer[span] // nil if a write has succeeded that began after the last failure
}

// span has the times that failed writes have given their blobs, in nanoseconds since 1970. Copies share their times
// with blobs that are safe, so it names them.
type span struct {
	first, last int64
	copies      map[cas.Digest]bool
}

func (s *span) cover(at time.Time) {
	s.first, s.last = min(s.first, at.UnixNano()), max(s.last, at.UnixNano())
}

// watch calls write. If that fails, mark adds its blobs to a span.
func (u *unsynced) watch(write func() error, mark func(*span)) error {
	earlier := u.failed.Load()
	err := write()
	if err == nil {
		u.failed.CompareAndSwap(earlier, nil) // its sync has covered all earlier batches
		return nil
	}
	for {
		old, next := u.failed.Load(), span{math.MaxInt64, math.MinInt64, map[cas.Digest]bool{}}
		if old != nil {
			next = span{old.first, old.last, maps.Clone(old.copies)}
		}
		mark(&next)
		if u.failed.CompareAndSwap(old, &next) {
			return err
		}
	}
}

// has reports whether a blob with this last use may come from a failed write.
func (u *unsynced) has(d cas.Digest, used time.Time) bool {
	s := u.failed.Load()
	return s != nil && (s.copies[d] || s.first <= used.UnixNano() && used.UnixNano() <= s.last)
}
