package cas

import (
	"bytes"
	"context"
	"io"
)

// Content is a small blob in memory.
type Content struct {
	Digest Digest
	Data   []byte
}

// Batcher is a Store that stores many small blobs faster in one call than one by one.
type Batcher interface {
	Store
	// PutAll stores each blob as Put does. It returns one error per blob, which is nil if that blob was
	// stored.
	PutAll(ctx context.Context, blobs []Content) []error
}

// PutAll stores blobs in any store. It returns one error per blob, which is nil if that blob was stored.
func PutAll(ctx context.Context, to Store, blobs []Content) []error {
	if b, ok := to.(Batcher); ok {
		return b.PutAll(ctx, blobs)
	}
	return PutEach(ctx, to, blobs)
}

// PutEach implements PutAll with one call to Put for each blob.
func PutEach(ctx context.Context, to Store, blobs []Content) []error {
	errs := make([]error, len(blobs))
	indexes := make([]int, len(blobs))
	for i := range indexes {
		indexes[i] = i
	}
	// One blob's error does not stop the others, so Parallel fails only when ctx ends.
	err := Parallel(ctx, batchStreams, indexes, func(ctx context.Context, i int) error {
		errs[i] = to.Put(ctx, blobs[i].Digest, bytes.NewBuffer(blobs[i].Data))
		return ctx.Err()
	})
	if err != nil {
		for i := range errs {
			errs[i] = err
		}
	}
	return errs
}

// Noter is a Store that can notify the caller as soon as a blob's content is verified, even if the store
// is still writing the blob.
type Noter interface {
	Store
	// PutNoting is like Put, but also calls note once, after the whole content is verified. The store may
	// still be writing the blob while note runs. If note fails, PutNoting returns that error.
	PutNoting(ctx context.Context, d Digest, r io.Reader, note func() error) error
}

// PutNoting stores a blob in any store, and calls note once the content is
// known to match its digest.
func PutNoting(ctx context.Context, to Store, d Digest, r io.Reader, note func() error) error {
	if n, ok := to.(Noter); ok {
		return n.PutNoting(ctx, d, r, note)
	}
	if err := to.Put(ctx, d, r); err != nil {
		return err
	}
	return note()
}
