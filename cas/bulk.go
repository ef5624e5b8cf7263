package cas

import (
	"context"
	"slices"
)

// This file reads many small blobs of a store with one lookup or request. It never returns an error: the caller opens
// each blob that is missing from the result, and gets the error from that call. It returns only blobs that the store
// would also return one by one.

// MaxBulkBytes is the largest blob that is read in bulk. The lookup of a larger one costs little beside its content.
const MaxBulkBytes = 64 << 10

// BulkReader is a store that reads many blobs faster in one call than one by one.
type BulkReader interface {
	// ReadMany returns the verified content of the blobs, and records a use of them. It may omit any blob, and returns none
	// that Open would refuse. The digests must be valid and distinct, with sizes from 1 to MaxBytes.
	ReadMany(ctx context.Context, ds []Digest) map[Digest][]byte
}

// ReadBulk reads blobs in bulk if the store supports that. It skips digests that are invalid, repeated, empty or larger
// than MaxBytes.
func ReadBulk(ctx context.Context, from Opener, ds []Digest) map[Digest][]byte {
	small := slices.DeleteFunc(Unique(ds), func(d Digest) bool { return d.Size == 0 || d.Size > MaxBulkBytes || d.Validate() != nil })
	return ForwardBulk(ctx, from, small)
}

// ForwardBulk calls ReadMany on `to` if it is a BulkReader and there are at least two digests. Otherwise it returns nil. The
// digests must meet the conditions of ReadMany.
func ForwardBulk(ctx context.Context, to Opener, ds []Digest) map[Digest][]byte {
	r, ok := to.(BulkReader)
	if !ok || len(ds) < 2 {
		return nil
	}
	return r.ReadMany(ctx, ds)
}
