package disk

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"gavel/cas"
	"gavel/internal/store/du"
)

// Trim removes the least recently used blobs of a cache until the remaining blobs take at most maxBytes of disk space.
// Blobs that are open can still be read.
func (s *Store) Trim(ctx context.Context, maxBytes int64) error {
	if !s.options.Cache {
		return errors.New("trimming blob store: the store is not a cache, so removed blobs would be lost")
	}
	var blobs []blobInfo
	var total int64
	err := s.eachOrFail(ctx, func(d cas.Digest, used time.Time) error {
		blobs, total = append(blobs, blobInfo{d, used}), total+du.Blocks(d.Size)
		return nil
	})
	slices.SortFunc(blobs, func(a, b blobInfo) int { return a.used.Compare(b.used) })
	for ; err == nil && total > maxBytes && len(blobs) > 0; blobs = blobs[1:] {
		total -= du.Blocks(blobs[0].Size())
		err = s.remove(blobs[0].digest)
	}
	if err != nil {
		return fmt.Errorf("trimming blob store: %w", err)
	}
	return nil
}
