package pipeline

import (
	"bytes"
	"context"
	"io"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/cas"
	"gavel/internal/base/retry"
	"gavel/internal/reapi/platform"
	"gavel/internal/store/memcache"
	"gavel/raftfsm/build"
)

const (
	// minKnownBytes is how many bytes of directory listings stay cached between builds: enough for about 80,000 files.
	minKnownBytes = 8 << 20
	// storeTimeout is how long to retry reading a build's result. It is longer than a coordinator takes to restart.
	storeTimeout = time.Minute
)

// Readable is one reader's view of the store. A blob that the reader may not read counts as missing.
type Readable interface {
	cas.Fetcher
	Missing(ctx context.Context, ds []cas.Digest) ([]cas.Digest, error)
}

// Store is the farm's store, with the rights of the order's account.
type Store interface {
	Readable
	// PutAll stores small blobs.
	PutAll(ctx context.Context, blobs map[cas.Digest][]byte) error
	// Image looks up an image by the name that a client uses. See platform.Images.
	Image(ctx context.Context, name string) (platform.Image, error)
}

// User is one of several people who build under one account. Each user has separate blobs and cached results.
type User struct {
	ID    build.ID
	Blobs UserBlobs
}

// UserBlobs is the part of the account's blobs that a user has uploaded or built.
type UserBlobs interface {
	Readable
	// Holds returns nil if the user may read an action and all its inputs.
	Holds(ctx context.Context, action cas.Digest) error
	// Share lets the user read blobs of the account.
	Share(ctx context.Context, ds []cas.Digest) error
}

// blobs is a Store that caches the directory listings that it fetches, because the input trees of one invocation share most of
// their directories.
type blobs struct {
	Store
	known *memcache.Blobs
}

// Tree returns a fetcher for tree.Load. It fetches only the directories that are not cached yet.
func (b *blobs) Tree(root cas.Digest) cas.Fetcher {
	return b.known.Before(remembering{memcache.ForTree(b.Store, root), b.known})
}

// remembering is a fetcher that adds each fetched blob to the cache `in`.
type remembering struct {
	from cas.Fetcher
	in   *memcache.Blobs
}

// Fetch implements cas.Fetcher.
func (m remembering) Fetch(ctx context.Context, ds []cas.Digest, sink func(cas.Digest, io.Reader) error) error {
	return m.from.Fetch(ctx, ds, func(d cas.Digest, r io.Reader) error {
		raw, err := io.ReadAll(r)
		if err != nil {
			return err
		}
		m.in.AddAnySize(raw)
		return sink(d, bytes.NewReader(raw))
	})
}

func (b *blobs) read(ctx context.Context, d cas.Digest, limit int64) (raw []byte, err error) {
	if d.Size > limit {
		return nil, status.Errorf(codes.InvalidArgument, "blob %s is larger than the limit of %d bytes", d, limit)
	}
	err = b.Store.Fetch(ctx, []cas.Digest{d}, func(_ cas.Digest, r io.Reader) (err error) {
		raw, err = io.ReadAll(r)
		return err
	})
	return raw, err
}

// reader returns a function that reads a blob of at most build.MaxManifestBytes bytes, such as a build's list of
// outputs. The function retries after temporary errors, as the method `patiently` does.
func (b *blobs) reader(ctx context.Context) func(cas.Digest) ([]byte, error) {
	return func(d cas.Digest) ([]byte, error) { return b.patiently(ctx, d, build.MaxManifestBytes) }
}

// patiently is like b.read, but retries after temporary errors for up to storeTimeout. It is used for the parts of a
// result, because after an error the client would run the action again and pay a second time.
func (b *blobs) patiently(ctx context.Context, d cas.Digest, limit int64) ([]byte, error) {
	for begun := time.Now(); ; {
		raw, err := b.read(ctx, d, limit)
		if !isTemporary(err) || time.Since(begun) > storeTimeout || !retry.Pause(ctx, time.Second) {
			return raw, err
		}
	}
}
