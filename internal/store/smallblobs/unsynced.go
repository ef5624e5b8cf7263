package smallblobs

import (
	"sync/atomic"
	"time"
)

// unsynced knows which blobs may be only in memory. The engine shows a batch before it is on the disk, and goes on
// showing one that the disk has refused. A client that tries again must not hear that such a blob is there.
type unsynced struct {
	failed atomic.Pointer[span] // nil if a write has succeeded that began after the last failure
}

// span has the times that failed writes have given their blobs, in nanoseconds since 1970.
type span struct{ first, last int64 }

// watch calls write, which stores blobs with the time at as their last use.
func (u *unsynced) watch(at time.Time, write func() error) error {
	earlier := u.failed.Load()
	err := write()
	if err == nil {
		u.failed.CompareAndSwap(earlier, nil) // its sync has covered all earlier batches
		return nil
	}
	for {
		old, next := u.failed.Load(), span{at.UnixNano(), at.UnixNano()}
		if old != nil {
			next = span{min(old.first, next.first), max(old.last, next.last)}
		}
		if u.failed.CompareAndSwap(old, &next) {
			return err
		}
	}
}

// has reports whether a blob with this last use may come from a failed write.
func (u *unsynced) has(used time.Time) bool {
	s := u.failed.Load()
	return s != nil && s.first <= used.UnixNano() && used.UnixNano() <= s.last
}
