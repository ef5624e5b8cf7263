package storage

import (
	"context"
	"encoding/binary"
	"slices"
	"time"

	"gavel/cas"
	"gavel/internal/store/rows"
)

// These constants limit how often the bucket is listed, because that costs one request per thousand blobs.
//
// listEvery is the shortest time between two listings for a sweep. If the blobs' last-use times are renewed more often
// than that, their interval applies instead.
//
// measureEvery is how often the bucket's size is measured. The size is also measured once this coordinator has added
// the fraction 1/measureShare to it.
const (
	listEvery    = 24 * time.Hour
	measureEvery = 6 * time.Hour
	measureShare = 16
)

// listing holds the sorted hash prefixes of all blobs that were in the bucket when it was last listed.
type listing struct {
	began time.Time
	sums  []uint64
}

func (l *listing) has(sum []byte) bool {
	_, found := slices.BinarySearch(l.sums, binary.BigEndian.Uint64(sum))
	return found
}

// ListNext makes the next sweep list the bucket, however recent the last listing is.
func (s *BucketStore) ListNext() { s.relist.Store(true) }

// Sweep implements Sweepable. Only the leader removes blobs, and only those that the prefix's mark allows. Every
// coordinator drops its cached rows of blobs that are gone. Sweep records no use in the bucket.
func (s *BucketStore) Sweep(ctx context.Context, before time.Time, keep func(hash string) bool) (blobs int, bytes int64, err error) {
	l, trust := &listing{began: time.Now()}, s.trustPeriod()
	if last := s.listing.Load(); !s.relist.Swap(false) && last != nil && time.Since(last.began) < min(listEvery, trust) {
		return 0, 0, nil
	}
	// A blob's last use is up to trust later than the bucket's record. Before the retention got shorter, that time was longer.
	slack := trust
	if s.Retained().Shortened.After(before.Add(-trust)) {
		slack = longestTrust
	}
	owner, err := s.Owner.Check(ctx)
	if err != nil {
		return 0, 0, err
	}
	var removable func(hash string) bool
	if !before.IsZero() && s.Leads() {
		if removable, err = s.removable(ctx, owner.Ownership); err != nil {
			return 0, 0, err
		}
	}
	if removable == nil {
		before, slack = time.Time{}, 0
	}
	blobs, bytes, err = s.Bucket.Sweep(ctx, before.Add(-slack), func(hash string) bool {
		l.sums = append(l.sums, binary.BigEndian.Uint64(key(hash)))
		return removable == nil || !removable(hash) || hash == s.probed.Load() || keep(hash) || s.freshRow(hash) != nil
	})
	if err != nil {
		return blobs, bytes, err
	}
	slices.Sort(l.sums)
	s.listing.Store(l)
	return blobs, bytes, s.known.Sweep(ctx, l.began, func(r rows.Row) bool { return time.Since(r.Time) > trust || !l.has(r.Key) })
}

// Lacked reports whether a blob was missing from a listing of the bucket that began after the given time, and has not
// been seen since.
func (s *BucketStore) Lacked(d cas.Digest, after time.Time) bool {
	l := s.listing.Load()
	return l != nil && l.began.After(after) && !l.has(key(d.Hash)) && !s.has(d)
}

// Size returns the total size of the bucket's blobs at the last measurement. It measures again first if that is due
// (see measureEvery).
func (s *BucketStore) Size(ctx context.Context) (bytes int64, err error) {
	s.measuring.Lock()
	defer s.measuring.Unlock()
	if time.Since(s.measured) > measureEvery || s.added.Load() > s.size/measureShare {
		s.added.Store(0)
		if s.size, err = s.Bucket.Size(ctx); err == nil {
			s.measured = time.Now()
		}
	}
	return s.size, err
}
