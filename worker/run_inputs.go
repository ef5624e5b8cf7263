package worker

import (
	"context"
	"fmt"
	"io"

	"gavel/cas"
	"gavel/cas/inputcache"
	"gavel/cas/tree"
	"gavel/internal/base/inputcopy"
	"gavel/raftfsm/build"
)

// content reads blobs from the farm's store, if this worker may see them. It caches input trees
// locally.
type content struct {
	cas.Uploader
	fetcher cas.Fetcher
	cache   *inputcache.Cache
	layout  inputcache.Options
}

// Read implements blobs.
func (c *content) Read(ctx context.Context, d cas.Digest) ([]byte, error) {
	var raw []byte
	err := c.fetcher.Fetch(ctx, []cas.Digest{d}, func(_ cas.Digest, r io.Reader) error {
		var err error
		raw, err = io.ReadAll(r)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("reading blob %s: %w", d, err)
	}
	return raw, nil
}

// Files implements blobs.
func (c *content) Files(ctx context.Context, root cas.Digest) ([]cas.Digest, error) {
	listed, err := c.cache.List(ctx, root, c.fetcher)
	if err != nil {
		return nil, err
	}
	return listed.Files(), nil
}

// CopyBytes implements blobs.
func (c *content) CopyBytes(ctx context.Context, root cas.Digest) (int64, error) {
	listed, err := c.cache.List(ctx, root, c.fetcher)
	if err != nil {
		return 0, err
	}
	var size inputcopy.Size
	err = listed.Walk(func(e tree.Entry) error {
		switch e.Type {
		case tree.File:
			size.AddFile(e.Digest.Size)
		case tree.Symlink:
			size.AddLink(int64(len(e.Target)))
		default:
			size.AddDir()
		}
		return nil
	})
	return size.MemoryBytes(), err
}

// Prefetch implements blobs.
func (c *content) Prefetch(ctx context.Context, root cas.Digest) error {
	return c.cache.Prefetch(ctx, root, c.fetcher)
}

// Tree implements blobs.
func (c *content) Tree(ctx context.Context, root cas.Digest, epoch int64, p build.Profile) (string, func(), error) {
	layout := c.layout
	layout.Epoch, layout.NoVolume = epoch, p.OneUser
	out, err := c.cache.Materialise(ctx, root, c.fetcher, layout)
	if err != nil {
		return "", nil, err
	}
	return out.Dir, out.Release, nil
}
