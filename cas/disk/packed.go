package disk

import (
	"context"
	"fmt"
	"time"

	"gavel/cas"
)

// putPacked stores the small blobs with these indexes in one pack, and notes the error of each. It returns
// false, and stores nothing, if they are too few or no pack can take them.
func (s *Store) putPacked(ctx context.Context, blobs []cas.Content, which []int, errs []error) bool {
	if s.options.Packs == nil || len(which) < together {
		return false
	}
	right, at := checkAll(ctx, blobs, which, errs)
	if len(right) == 0 {
		return true
	}
	taken, err := s.options.Packs.Add(right)
	if err != nil {
		fail(blobs, at, errs, err)
	}
	return taken || err != nil
}

// unpacked returns the digests that are in no pack, and records a use of the others.
func (s *Store) unpacked(ds []cas.Digest, used time.Time) ([]cas.Digest, error) {
	if s.options.Packs == nil {
		return ds, nil
	}
	rest, err := s.options.Packs.Missing(ds, used)
	if err != nil {
		return nil, fmt.Errorf("looking for blobs: %w", err)
	}
	return rest, nil
}
