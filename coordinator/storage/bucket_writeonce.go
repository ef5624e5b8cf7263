package storage

import (
	"bytes"
	"context"
	"time"

	"gavel/cas"
)

// sameWrite is the period within which identical writes are merged into one. R2 and GCS refuse a second write to a key
// within a second, and the jobs of one run all upload the same files.
const sameWrite = time.Minute

// write is a write to the bucket that is under way. Its other fields are set when done is closed.
type write struct {
	done      chan struct{}
	err       error
	abandoned bool // its caller has given up, so err says nothing about the bucket
}

// writeOnce calls do, unless that would repeat a recent write. do must write blob d to the bucket, or record a use of d
// there. Afterwards writeOnce updates the local record that d is in the bucket.
//
// The argument `name` identifies the write. Concurrent callers with the same name share one call. The call is skipped
// if this process has made the same write within the period sameWrite, and d's local record is still valid. A recent
// record alone is not enough, because it may come from a mere use of the blob.
func (s *BucketStore) writeOnce(ctx context.Context, name any, d cas.Digest, do func() error) error {
	w := &write{done: make(chan struct{})}
	for {
		found, busy := s.writes.LoadOrStore(name, w)
		if !busy {
			break
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-found.(*write).done:
		}
		if other := found.(*write); !other.abandoned {
			return other.err
		}
	}
	defer close(w.done)
	defer s.writes.Delete(name)
	began := time.Now()
	r, _ := s.known.Get(key(d.Hash))
	if r != nil && bytes.Equal(r.Content, s.content(d)) && began.Sub(r.Time).Abs() < min(sameWrite, s.trustPeriod()) && s.wroteLast(name, d) {
		return nil
	}
	if w.err = do(); w.err == nil {
		s.writeRow(d, began)
		s.wrote.Add(d, ownWrite{name, began})
	}
	w.abandoned = w.err != nil && ctx.Err() != nil
	return w.err
}

// maxWrote is how many recent writes are remembered. Forgetting a write is harmless, because the write is then only
// repeated.
const maxWrote = 1 << 14

// ownWrite is this process's last write for a blob.
type ownWrite struct {
	name any
	at   time.Time
}

func (s *BucketStore) wroteLast(name any, d cas.Digest) bool {
	own, ok := s.wrote.Get(d)
	return ok && own.name == name && time.Since(own.at) < sameWrite
}
