package smallblobs

import (
	"maps"
	"math"
	"sync/atomic"
	"time"

	"gavel/cas"
)

// unsynced tracks the blobs that may exist only in memory. The engine makes a batch readable before it is on the disk,
// and keeps it readable even if the disk write fails. A client that retries must not be told that such a blob is
// stored.
type unsynced struct {
	failed atomic.Pointer[span] // nil if a write has succeeded that began after the last failure
}

// span identifies the blobs whose writes have failed. Most are recognised by their last-use time, which lies between
// first and last, in Unix nanoseconds.
//
// Blobs that were copied from another store are listed by digest instead. They keep their old last-use times, which
// safely stored blobs may have too.
type span struct {
	first, last int64
	copies      map[cas.Digest]bool
}

func (s *span) cover(at time.Time) {
	s.first, s.last = min(s.first, at.UnixNano()), max(s.last, at.UnixNano())
}

// watch calls the function `write`, and tracks whether it fails. After a failure it calls the function `mark`, which
// must add the affected blobs to the given span. After a success it forgets the failures that happened before the call,
// because the new sync has covered those writes too.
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

// has reports whether the blob d may exist only in memory, because its write to the disk has failed. The argument
// `used` is the blob's recorded last use, by which most such blobs are recognised.
func (u *unsynced) has(d cas.Digest, used time.Time) bool {
	s := u.failed.Load()
	return s != nil && (s.copies[d] || s.first <= used.UnixNano() && used.UnixNano() <= s.last)
}
