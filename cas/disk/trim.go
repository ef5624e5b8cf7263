package disk

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"gavel/cas"
)

// Trim removes the least recently used blobs of a cache until the rest has at most maxBytes. Blobs
// that are open can still be read.
func (s *Store) Trim(ctx context.Context, maxBytes int64) error {
	if !s.options.Cache {
		return errors.New("trimming blob store: it is not a cache, so removed blobs would be lost")
	}
	type blob struct {
		cas.Digest
		used time.Time
	}
	var blobs []blob
	var total int64
	err := s.eachOwn(ctx, func(d cas.Digest, used time.Time) error {
		blobs, total = append(blobs, blob{d, used}), total+d.Size
		return nil
	})
	slices.SortFunc(blobs, func(a, b blob) int { return a.used.Compare(b.used) })
	var oldest []cas.Digest
	for ; total > maxBytes && len(blobs) > 0; blobs = blobs[1:] {
		oldest, total = append(oldest, blobs[0].Digest), total-blobs[0].Size
	}
	if err == nil {
		err = s.remove(oldest...)
	}
	if err != nil {
		return fmt.Errorf("trimming blob store: %w", err)
	}
	return nil
}
