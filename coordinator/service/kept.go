package service

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"

	"gavel/api/action"
	"gavel/cas"
	"gavel/cas/scope"
	"gavel/raftfsm/build"
	"gavel/verify/attest"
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

// keep copies the blobs from which the statement about a result is derived (action, command,
// manifest, and the ends of a shift with a failed row) to the store that is never swept. Coordinators do this before they sign
// that the result is stored, and so before the build settles. The transparency log then
// never waits for a swept blob, and the statements of old builds stay available. An action
// that cannot be decoded is refused, because the log would wait for it for ever.
func (b *Blobs) keep(ctx context.Context, of *build.Build, m *build.Manifest) error {
	a, blobs, err := b.actionOf(ctx, of)
	if err != nil {
		return err
	}
	blobs = append(blobs, m.Bytes())
	if o := attest.EndsToRead(m); o != nil && a.Rows() > 0 {
		ends, err := cas.ReadAll(ctx, b.store, cas.OfSum(o.Digest, int64(o.Size)))
		if err != nil {
			return fmt.Errorf("reading how the rows of the shift ended: %w", err)
		}
		blobs = append(blobs, ends)
	}
	for _, raw := range blobs {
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

// actionOf returns the action of a build, and the blobs of the action and its command.
func (b *Blobs) actionOf(ctx context.Context, of *build.Build) (a *action.Action, blobs [][]byte, err error) {
	raw, command, err := b.Encoded(ctx, of.Inputs(), cas.OfSum(of.Terms.ActionDigest, int64(of.Terms.ActionBytes)))
	if err == nil {
		a, err = action.Decode(raw, command)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("reading the action that the result is of: %w", err)
	}
	return a, [][]byte{raw, command}, nil
}

// Ends reads the output of a shift that says how its rows ended, if the account may read it.
func (b *Blobs) Ends(ctx context.Context, account build.ID, d cas.Digest) ([]byte, error) {
	return readBlob(ctx, scope.NewView(b.store, b.accounts, account), d, attest.MaxEndsBytes)
}
