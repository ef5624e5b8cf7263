package smallblobs

import (
	"context"
	"errors"
	"slices"
	"time"

	"gavel/cas"
	"gavel/internal/store/kv"
)

// Remove removes each of the blobs that has not been used since the time `before`, and returns the removed ones. A
// power cut may bring them back. Their disk space is freed by the engine's Reclaim, or some time later.
func (s *Store) Remove(ds []cas.Digest, before time.Time) (gone []cas.Digest, err error) {
	for some := range slices.Chunk(ds, atOnce) {
		unused, err := s.removeUnused(some, before)
		if err != nil {
			return gone, err
		}
		gone = append(gone, unused...)
	}
	return gone, nil
}

func (s *Store) removeUnused(ds []cas.Digest, before time.Time) (unused []cas.Digest, err error) {
	s.removing.Lock()
	defer s.removing.Unlock()
	last, err := s.lastUses(ds)
	if err != nil {
		return nil, err
	}
	for i, d := range ds {
		if unrecorded, _ := s.unrecorded.Peek(d); !last[i].IsZero() && last[i].Before(before) && unrecorded.Before(before) {
			unused = append(unused, d)
		}
	}
	return unused, s.remove(unused)
}

// remove removes blobs; s.removing is held.
func (s *Store) remove(ds []cas.Digest) error {
	var b kv.Batch
	for _, d := range ds {
		k := key(d)
		b.DeleteSized(s.uses, k, useBytes)
		b.DeleteSized(s.contents, k, int(d.Size))
	}
	return s.db.Note(&b)
}

// Sweep removes the blobs that have not been used since the time `before`, and returns their number and total size. A
// blob for whose hash keep returns true is spared, and is marked as used. The disk space is freed at once only if that
// is worth rewriting the table.
func (s *Store) Sweep(ctx context.Context, before time.Time, keep func(hash string) bool) (blobs int, bytes int64, err error) {
	var kept, unused []cas.Digest
	settle := func() error {
		gone, err := s.Remove(unused, before)
		for _, d := range gone {
			blobs, bytes = blobs+1, bytes+d.Size
		}
		_, recording := s.Missing(kept, time.Now())
		kept, unused = kept[:0], unused[:0]
		return errors.Join(err, recording)
	}
	err = s.Each(func(d cas.Digest, used time.Time) error {
		if keep(d.Hash) {
			kept = append(kept, d)
		} else if used.Before(before) {
			unused = append(unused, d)
		}
		if len(kept)+len(unused) == atOnce {
			return settle()
		}
		return ctx.Err()
	})
	if err == nil {
		err = settle()
	}
	if err == nil && blobs > 0 {
		err = s.db.ReclaimDead(ctx, false)
	}
	return blobs, bytes, err
}

// Check verifies a blob without recording a use. It removes a damaged blob. The error wraps cas.ErrNotFound only in
// that case, and not for a blob that is simply absent.
func (s *Store) Check(d cas.Digest) error {
	_, err := s.read(d)
	if errors.Is(err, cas.ErrNotFound) && !errors.Is(err, errDamaged) {
		return nil // it was removed meanwhile
	}
	return err
}
