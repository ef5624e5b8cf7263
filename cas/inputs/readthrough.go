package inputs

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
	"gavel/internal/store/held"
)

// through fetches blobs through the local stores: it fetches only missing blobs, and keeps them
// there.
type through struct {
	packs   *pack.Cache // small blobs
	local   *disk.Store // the others
	remote  cas.Fetcher
	fetched *atomic.Int64 // disk space of what came from remote
	fresh   *fresh
}

// fresh are small blobs that were fetched for one tree. They need not be read from the disk and verified again.
type fresh struct {
	mu    sync.Mutex
	blobs map[cas.Digest][]byte
	bytes int64
}

func (f *fresh) add(blobs []cas.Content) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, b := range blobs {
		if f.bytes += b.Digest.Size + freshEntryBytes; f.bytes > freshBytes {
			return
		}
		f.blobs[b.Digest] = b.Data
	}
}

func (f *fresh) get(d cas.Digest) []byte {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.blobs[d]
}

// ensure makes sure that the local stores have all of ds.
func (t through) ensure(ctx context.Context, ds []cas.Digest) error {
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

// fetch brings blobs from afar. It returns the last small one, which is the only one if one was asked
// for.
func (t through) fetch(ctx context.Context, ds []cas.Digest) (last []byte, err error) {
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

// small returns a small blob for which ensure was called. If it is damaged on the disk, or had to make
// room for others, it is fetched again.
func (t through) small(ctx context.Context, d cas.Digest) ([]byte, error) {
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
func (t through) open(ctx context.Context, d cas.Digest) (io.ReadCloser, error) {
	if d.Size <= pack.MaxBlobBytes {
		b, err := t.small(ctx, d)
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
func (t through) Fetch(ctx context.Context, ds []cas.Digest, sink func(cas.Digest, io.Reader) error) error {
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

// Tree serves tree.Load: after the first directory that the disk lacks, all others come in the same call.
func (t through) Tree(root cas.Digest) cas.Fetcher {
	t.remote = held.ForTree(t.remote, root)
	return t
}
