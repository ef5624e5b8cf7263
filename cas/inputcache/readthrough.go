package inputcache

import (
	"bytes"
	"context"
	"errors"
	"io"
	"sync"
	"sync/atomic"

	"gavel/cas"
	"gavel/cas/disk"
	"gavel/cas/pack"
	"gavel/internal/store/du"
	"gavel/internal/store/memcache"
)

// readThrough is a read-through cache of blobs. It fetches only the blobs that the local stores lack, and stores them
// there.
type readThrough struct {
	packs   *pack.Cache // small blobs
	local   *disk.Store // the others
	remote  cas.Fetcher
	fetched *atomic.Int64 // disk space of what came from remote
	fresh   *freshBlobs
}

// freshBlobs keeps in memory the small blobs that were just fetched for one tree, so that they need not be read from the
// disk and verified again.
type freshBlobs struct {
	mu    sync.Mutex
	blobs map[cas.Digest][]byte
	bytes int64
}

func (f *freshBlobs) add(blobs []cas.Content) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, b := range blobs {
		if f.bytes += b.Digest.Size + freshEntryBytes; f.bytes > freshBytes {
			return
		}
		f.blobs[b.Digest] = b.Data
	}
}

func (f *freshBlobs) get(d cas.Digest) []byte {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.blobs[d]
}

// ensure makes sure that the local stores have all of ds.
func (t readThrough) ensure(ctx context.Context, ds []cas.Digest) error {
	var missing, large []cas.Digest
	for _, d := range cas.Unique(ds) {
		switch {
		case d.Size > pack.MaxBlobBytes:
			large = append(large, d)
		case d == cas.Empty:
		case d.Validate() != nil:
			return d.Validate()
		case !t.packs.Has(d):
			missing = append(missing, d)
		}
	}
	absent, err := t.local.Missing(ctx, large)
	if missing = append(missing, absent...); err != nil || len(missing) == 0 {
		return err
	}
	_, err = t.fetch(ctx, missing)
	return err
}

// fetch downloads the blobs ds into the local stores. It returns the content of the last small blob, for callers that
// ask for a single small blob.
func (t readThrough) fetch(ctx context.Context, ds []cas.Digest) (last []byte, err error) {
	var mu sync.Mutex
	var small []cas.Content // guarded by mu
	var bytes int64         // of small
	keep := func() error {
		err := t.packs.Add(small)
		t.fresh.add(small)
		small, bytes = nil, 0
		return err
	}
	err = t.remote.Fetch(ctx, ds, func(d cas.Digest, r io.Reader) error {
		if d.Size > pack.MaxBlobBytes {
			t.fetched.Add(du.Blocks(d.Size))
			return t.local.Put(ctx, d, r)
		}
		t.fetched.Add(d.Size + listedBytes)
		b := make([]byte, d.Size)
		if _, err := io.ReadFull(r, b); err != nil {
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		last, small = b, append(small, cas.Content{Digest: d, Data: b})
		if bytes += d.Size; bytes >= packTogether {
			return keep()
		}
		return nil
	})
	return last, errors.Join(err, keep())
}

// readSmall returns a small blob for which ensure was called. If the blob is damaged on the disk or was evicted, it is
// fetched again.
func (t readThrough) readSmall(ctx context.Context, d cas.Digest) ([]byte, error) {
	if b := t.fresh.get(d); b != nil {
		return b, nil
	}
	if b := t.packs.Get(d); b != nil || d == cas.Empty {
		return b, nil
	}
	return t.fetch(ctx, []cas.Digest{d})
}

// open opens a blob for which ensure was called. If it is damaged on the disk, it is fetched again,
// once.
func (t readThrough) open(ctx context.Context, d cas.Digest) (io.ReadCloser, error) {
	if d.Size <= pack.MaxBlobBytes {
		b, err := t.readSmall(ctx, d)
		if err != nil {
			return nil, err
		}
		return io.NopCloser(bytes.NewReader(b)), nil
	}
	r, err := t.local.Open(ctx, d)
	if !errors.Is(err, cas.ErrNotFound) {
		return r, err
	}
	if err := t.ensure(ctx, []cas.Digest{d}); err != nil {
		return nil, err
	}
	return t.local.Open(ctx, d)
}

// Fetch implements cas.Fetcher.
func (t readThrough) Fetch(ctx context.Context, ds []cas.Digest, sink func(cas.Digest, io.Reader) error) error {
	if err := t.ensure(ctx, ds); err != nil {
		return err
	}
	return cas.Parallel(ctx, writers, cas.Unique(ds), func(ctx context.Context, d cas.Digest) error {
		r, err := t.open(ctx, d)
		if err != nil {
			return err
		}
		defer r.Close()
		return sink(d, r)
	})
}

// Tree returns the fetcher that tree.Load uses for the directories under root. When the first directory is missing
// locally, it fetches the whole tree's directories in one call.
func (t readThrough) Tree(root cas.Digest) cas.Fetcher {
	t.remote = memcache.ForTree(t.remote, root)
	return t
}
