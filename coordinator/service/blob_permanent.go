package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"gavel/api/action"
	"gavel/cas"
	"gavel/cas/visibility"
	"gavel/raftfsm/build"
	"gavel/verify/attest"
)

// Store combines the farm's store with Kept, a permanent store that is never garbage-collected. Open finds blobs
// in both. Missing looks only at the farm's store, so that a requester uploads an input again after garbage
// collection has deleted it there.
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

// ReadMany implements cas.Reader.
func (s Store) ReadMany(ctx context.Context, ds []cas.Digest) map[cas.Digest][]byte {
	return cas.ForwardBulk(ctx, s.Store, ds)
}

// PutAll implements cas.Batcher.
func (s Store) PutAll(ctx context.Context, blobs []cas.Content) []error {
	return cas.PutAll(ctx, s.Store, blobs)
}

// PutNoting implements cas.Noter.
func (s Store) PutNoting(ctx context.Context, d cas.Digest, r io.Reader, note func() error) error {
	return cas.PutNoting(ctx, s.Store, d, r, note)
}

// copyToPermanentStore saves the blobs from which a result's signed statement is derived. It copies them to Store.Kept,
// which is never garbage-collected. They are the action, the command and the manifest. For a shift (a build of many
// actions) in which an action failed, the file with the exit statuses is copied too.
//
// A coordinator calls it before signing that the result is stored, and so before the build settles. The transparency
// log therefore never waits for a deleted blob, and the statements of old builds stay available.
//
// An action that cannot be decoded is an error, because the transparency log would wait for that action forever.
func (b *Blobs) copyToPermanentStore(ctx context.Context, of *build.Build, m *build.Manifest, put func(context.Context, cas.Store, [][]byte) error) error {
	a, blobs, err := b.actionOf(ctx, of)
	if err != nil {
		return err
	}
	blobs = append(blobs, m.Bytes())
	if o := attest.EndsToRead(m); o != nil && a.Rows() > 0 {
		ends, err := cas.ReadAll(ctx, b.store, cas.OfSum(o.Digest, int64(o.Size)))
		if err != nil {
			return fmt.Errorf("reading the exit statuses of the shift's actions: %w", err)
		}
		blobs = append(blobs, ends)
	}
	if err := put(ctx, b.store.Kept, blobs); err != nil {
		return fmt.Errorf("retaining the statement's blobs: %w", err)
	}
	return nil
}

// putMissing stores the blobs that a store lacks. It makes one batched lookup and one batched write, because each
// call to the store waits for other coordinators.
func putMissing(ctx context.Context, to cas.Store, blobs [][]byte) error {
	content := map[cas.Digest][]byte{}
	for _, raw := range blobs {
		content[cas.Of(raw)] = raw
	}
	missing, err := to.Missing(ctx, slices.Collect(maps.Keys(content)))
	if err != nil || len(missing) == 0 {
		return err
	}
	blobs = nil
	for _, d := range missing {
		blobs = append(blobs, content[d])
	}
	return putAll(ctx, to, blobs)
}

// putAll stores blobs with one write.
func putAll(ctx context.Context, to cas.Store, blobs [][]byte) error {
	batch := make([]cas.Content, len(blobs))
	for i, raw := range blobs {
		batch[i] = cas.Content{Digest: cas.Of(raw), Data: raw}
	}
	return cmp.Or(cas.PutAll(ctx, to, batch)...)
}

// actionOf returns the action of a build, and the blobs of the action and its command.
func (b *Blobs) actionOf(ctx context.Context, of *build.Build) (a *action.Action, blobs [][]byte, err error) {
	raw, command, err := b.Encoded(ctx, of.Inputs(), cas.OfSum(of.Terms.ActionDigest, int64(of.Terms.ActionBytes)))
	if err == nil {
		a, err = action.Decode(raw, command)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("reading the result's action: %w", err)
	}
	return a, [][]byte{raw, command}, nil
}

// Ends reads a shift's exit status file, which says how each row ended. The account must have read
// access to the file.
func (b *Blobs) Ends(ctx context.Context, account build.ID, d cas.Digest) ([]byte, error) {
	return readBlob(ctx, visibility.NewView(b.store, b.accounts, account), d, attest.MaxEndsBytes)
}
