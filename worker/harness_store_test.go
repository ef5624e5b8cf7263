package worker

import (
	"bytes"
	"context"
	"io"
	"path/filepath"
	"sync"
	"sync/atomic"

	"gavel/cas"
	"gavel/cas/inputcache"
	"gavel/raftfsm/build"
)

// memoryStore is a farm's store.
type memoryStore struct {
	mu    sync.Mutex
	blobs map[cas.Digest][]byte
	order []cas.Digest // as they came
}

func (s *memoryStore) Missing(_ context.Context, ds []cas.Digest) (out []cas.Digest, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range cas.Unique(ds) {
		if _, ok := s.blobs[d]; !ok {
			out = append(out, d)
		}
	}
	return out, nil
}

func (s *memoryStore) Open(_ context.Context, d cas.Digest) (io.ReadCloser, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	raw, ok := s.blobs[d]
	if !ok {
		return nil, cas.NotFound(d)
	}
	return io.NopCloser(bytes.NewReader(raw)), nil
}

func (s *memoryStore) Put(_ context.Context, d cas.Digest, r io.Reader) error {
	raw, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	if cas.Of(raw) != d {
		return cas.ErrDigestMismatch
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.blobs[d] = raw
	s.order = append(s.order, d)
	return nil
}

// countedFetcher counts the calls of a fetcher.
type countedFetcher struct {
	cas.Fetcher
	calls *atomic.Int32
}

func (c countedFetcher) Fetch(ctx context.Context, ds []cas.Digest, sink func(cas.Digest, io.Reader) error) error {
	c.calls.Add(1)
	return c.Fetcher.Fetch(ctx, ds, sink)
}

// lateCache opens the cache when it is first needed: that takes a while, and few
// tests need it.
type lateCache struct {
	*content
	b  *bench
	mu sync.Mutex
}

// open opens the cache, unless it is open. The caller holds l.mu.
func (l *lateCache) open() (err error) {
	if l.b.cache == nil {
		l.b.cache, err = inputcache.Open(filepath.Join(l.b.dir, "cache"), inputcache.Config{})
		l.cache = l.b.cache
	}
	return err
}

func (l *lateCache) Tree(ctx context.Context, root cas.Digest, epoch int64, p build.Profile) (string, func(), error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.open(); err != nil {
		return "", nil, err
	}
	return l.content.Tree(ctx, root, epoch, p)
}

func (l *lateCache) Prefetch(ctx context.Context, root cas.Digest) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.open(); err != nil {
		return err
	}
	return l.content.Prefetch(ctx, root)
}
