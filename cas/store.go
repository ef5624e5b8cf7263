package cas

import (
	"context"
	"errors"
	"fmt"
	"io"
)

// ErrNotFound says that a blob does not exist, or that the caller may not read it. The caller
// should upload it, or get it elsewhere.
var ErrNotFound = errors.New("not found")

// ErrDigestMismatch says that content does not match its digest. The content is not stored, and sending it
// again will not help.
var ErrDigestMismatch = errors.New("content does not match its digest")

// ErrTooLarge says that something exceeds a limit, which the error names.
var ErrTooLarge = errors.New("too large")

// Store stores blobs. Implementations are safe for concurrent use, always contain the empty blob, and
// check the digest and size of every blob that is written or read.
type Store interface {
	// Missing returns the digests in ds that the store does not have, in order and without
	// repeats.
	Missing(ctx context.Context, ds []Digest) ([]Digest, error)
	// Open returns the blob's content, or an error that wraps ErrNotFound. The last byte is returned only
	// after the whole content was verified. If the content does not match d, Read returns an error
	// instead.
	Open(ctx context.Context, d Digest) (io.ReadCloser, error)
	// Put reads r to the end and stores the content if it matches d. Otherwise Put stores nothing and
	// returns an error that wraps ErrDigestMismatch. An existing blob may be stored again; r is read in
	// any case. When Put returns nil, the blob has all the durability that the store offers.
	Put(ctx context.Context, d Digest, r io.Reader) error
}

// Blob is content to upload.
type Blob struct {
	Digest Digest
	// Open starts reading at the first byte. It is called again if the upload is retried.
	Open func() (io.ReadCloser, error)
}

// Uploader stores many blobs in one call.
type Uploader interface {
	Missing(ctx context.Context, ds []Digest) ([]Digest, error)
	// Upload stores all blobs or returns an error. It calls `done` after each blob, one call at a time.
	Upload(ctx context.Context, blobs []Blob, done func(Digest)) error
}

// Fetcher returns many blobs in one call.
type Fetcher interface {
	// Fetch calls sink once for each distinct digest in ds, with a reader that verifies the content (see
	// Store.Open). The calls come from several goroutines and in any order. Fetch returns the first error,
	// which may come from sink.
	Fetch(ctx context.Context, ds []Digest, sink func(Digest, io.Reader) error) error
}

// Opener is the subset of Store that is needed to read blobs.
type Opener interface {
	Open(ctx context.Context, d Digest) (io.ReadCloser, error)
}

// ReadAll reads a blob that is known to be small.
func ReadAll(ctx context.Context, from Opener, d Digest) ([]byte, error) {
	r, err := from.Open(ctx, d)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	b := make([]byte, d.Size)
	if _, err := io.ReadFull(r, b); err != nil {
		return nil, err
	}
	return b, nil
}

// NotFound returns the error for a blob that does not exist.
func NotFound(d Digest) error { return fmt.Errorf("blob %s: %w", d, ErrNotFound) }

// Unique returns ds without repeats, in order of first appearance.
func Unique(ds []Digest) []Digest {
	seen := make(map[Digest]struct{}, len(ds))
	out := make([]Digest, 0, len(ds))
	for _, d := range ds {
		if _, dup := seen[d]; !dup {
			seen[d] = struct{}{}
			out = append(out, d)
		}
	}
	return out
}
