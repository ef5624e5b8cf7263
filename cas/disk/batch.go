package disk

import (
	"context"
	"errors"
	"fmt"
	"time"

	"gavel/cas"
	"gavel/internal/store/smallblobs"
)

// PutAll implements cas.Batcher. The small blobs share one sync.
func (s *Store) PutAll(ctx context.Context, blobs []cas.Content) []error {
	errs := make([]error, len(blobs))
	var rows, files selection
	for i, b := range blobs {
		if s.rows == nil || !smallblobs.Takes(int64(len(b.Data))) {
			files.add(i, b)
		} else if errs[i] = errors.Join(ctx.Err(), check(b)); errs[i] == nil {
			rows.add(i, b)
		}
	}
	if err := s.putSmall(ctx, rows.blobs); err != nil {
		for _, i := range rows.indexes {
			errs[i] = fmt.Errorf("storing blob %s: %w", blobs[i].Digest, err)
		}
	}
	for k, err := range cas.PutEach(ctx, s, files.blobs) {
		errs[files.indexes[k]] = err
	}
	return errs
}

// selection is a subset of a batch's blobs, with their indexes in the batch.
type selection struct {
	indexes []int
	blobs   []cas.Content
}

func (s *selection) add(i int, b cas.Content) {
	s.indexes, s.blobs = append(s.indexes, i), append(s.blobs, b)
}

// putSmall stores small blobs that the caller has verified.
func (s *Store) putSmall(ctx context.Context, blobs []cas.Content) error {
	if len(blobs) == 0 {
		return nil
	}
	ds := make([]cas.Digest, len(blobs))
	for i, b := range blobs {
		ds[i] = b.Digest
	}
	done, err := s.admit(ctx, ds...)
	if err != nil {
		return err
	}
	defer done()
	return s.addSmall(ctx, blobs)
}

// addSmall writes small blobs. A blob that is copied for maintenance keeps the last-use time that it had at its source.
func (s *Store) addSmall(ctx context.Context, blobs []cas.Content) error {
	times, routine := cas.LastUsesFrom(ctx)
	if !routine {
		return s.rows.Add(blobs)
	}
	used := make([]time.Time, len(blobs))
	for i, b := range blobs {
		used[i] = times.Of(b.Digest.String())
	}
	return s.rows.Restore(blobs, used)
}

// check returns an error unless a blob matches its digest.
func check(b cas.Content) error {
	if err := b.Digest.Validate(); err != nil {
		return err
	}
	if got := cas.Of(b.Data); got != b.Digest {
		return cas.Mismatch(b.Digest, "its digest is "+got.String())
	}
	return nil
}

// ReadMany implements cas.BulkReader for the small blobs that are stored in the database engine.
func (s *Store) ReadMany(ctx context.Context, ds []cas.Digest) map[cas.Digest][]byte {
	if s.rows == nil || cas.IsRoutine(ctx) {
		return nil
	}
	return s.rows.GetMany(ds)
}
