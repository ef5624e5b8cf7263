package service

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"

	"gavel/api/action"
	"gavel/cas"
	"gavel/raftfsm/build"
)

// Store is the farm's store together with the blobs that are kept when it is swept. Open
// finds both. Missing ignores the kept ones, so that a requester uploads swept inputs
// again.
type Store struct {
	cas.Store
	Kept cas.Store
}

// Open implements cas.Store.
func (s Store) Open(ctx context.Context, d cas.Digest) (io.ReadCloser, error) {
	r, err := s.Store.Open(ctx, d)
	if !errors.Is(err, cas.ErrNotFound) && !cas.StoreFailed(err) {
		return r, err
	}
	r, missing := s.Kept.Open(ctx, d)
	if errors.Is(missing, cas.ErrNotFound) {
		return nil, err // err may say that the blob is damaged
	}
	return r, missing
}

// PutAll implements cas.Batcher.
func (s Store) PutAll(ctx context.Context, blobs []cas.Content) []error {
	return cas.PutAll(ctx, s.Store, blobs)
}

// PutNoting implements cas.Noter.
func (s Store) PutNoting(ctx context.Context, d cas.Digest, r io.Reader, note func() error) error {
	return cas.PutNoting(ctx, s.Store, d, r, note)
}

// keep copies the blobs from which the statement about a result is derived (action, command
// and manifest) to the store that is never swept. Coordinators do this before they sign
// that the result is stored, and so before the build settles. The transparency log then
// never waits for a swept blob, and the statements of old builds stay available. An action
// that cannot be decoded is refused, because the log would wait for it for ever.
func (b *Blobs) keep(ctx context.Context, of *build.Build, m *build.Manifest) error {
	raw, command, err := b.Encoded(ctx, of.Inputs(), cas.OfSum(of.Terms.ActionDigest, int64(of.Terms.ActionBytes)))
	if err == nil {
		_, err = action.Decode(raw, command)
	}
	if err != nil {
		return fmt.Errorf("reading the action that the result is of: %w", err)
	}
	for _, raw := range [][]byte{raw, command, m.Bytes()} {
		d := cas.Of(raw)
		missing, err := b.store.Kept.Missing(ctx, []cas.Digest{d})
		if err == nil && len(missing) > 0 {
			err = b.store.Kept.Put(ctx, d, bytes.NewReader(raw))
		}
		if err != nil {
			return fmt.Errorf("keeping the blobs of the statement: %w", err)
		}
	}
	return nil
}
