// Package bulk reads many small blobs of a store with one lookup or request. It never reports an error: the caller
// opens each blob that it did not get, and so learns why. It returns only what the store would return for that blob alone.
package bulk

import (
	"context"
	"slices"

	"gavel/cas"
)

// MaxBytes is the largest blob that is read in bulk. The lookup of a larger one costs little beside its content.
const MaxBytes = 64 << 10

// Reader is a store that reads many blobs faster in one call than one by one.
type Reader interface {
	// ReadMany returns the verified content of blobs that Open would return too, and counts as a use of them. It may
	// leave out any. The digests are valid and distinct, and their blobs have 1 to MaxBytes.
	ReadMany(ctx context.Context, ds []cas.Digest) map[cas.Digest][]byte
}

// Read is ReadMany for any store and any digests.
func Read(ctx context.Context, from cas.Opener, ds []cas.Digest) map[cas.Digest][]byte {
	small := slices.DeleteFunc(cas.Unique(ds), func(d cas.Digest) bool { return d.Size == 0 || d.Size > MaxBytes || d.Validate() != nil })
	return Forward(ctx, from, small)
}

// Forward passes a call of ReadMany on to any store. The digests are as ReadMany wants them.
func Forward(ctx context.Context, to cas.Opener, ds []cas.Digest) map[cas.Digest][]byte {
	r, ok := to.(Reader)
	if !ok || len(ds) < 2 {
		return nil
	}
	return r.ReadMany(ctx, ds)
}
