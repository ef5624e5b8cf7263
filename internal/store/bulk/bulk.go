// Package bulk reads many small blobs of a store with one lookup or request. It never returns an error: the caller
// opens each blob that is missing from the result, and gets the error from that call. It returns only blobs that the
// store would also return one by one.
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
	// ReadMany returns the verified content of the blobs, and records a use of them. It may omit any blob, and returns none
	// that Open would refuse. The digests must be valid and distinct, with sizes from 1 to MaxBytes.
	ReadMany(ctx context.Context, ds []cas.Digest) map[cas.Digest][]byte
}

// Read reads blobs in bulk if the store supports that. It skips digests that are invalid, repeated, empty or larger
// than MaxBytes.
func Read(ctx context.Context, from cas.Opener, ds []cas.Digest) map[cas.Digest][]byte {
	small := slices.DeleteFunc(cas.Unique(ds), func(d cas.Digest) bool { return d.Size == 0 || d.Size > MaxBytes || d.Validate() != nil })
	return Forward(ctx, from, small)
}

// Forward calls ReadMany on `to` if it is a Reader and there are at least two digests. Otherwise it returns nil. The
// digests must meet the conditions of ReadMany.
func Forward(ctx context.Context, to cas.Opener, ds []cas.Digest) map[cas.Digest][]byte {
	r, ok := to.(Reader)
	if !ok || len(ds) < 2 {
		return nil
	}
	return r.ReadMany(ctx, ds)
}
