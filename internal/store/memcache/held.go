// Package memcache is an in-memory cache of small blobs that were pushed to this process or passed through it. Reading them
// then needs no round trip. It computes each digest itself, so no sender is trusted. Any blob may be evicted.
package memcache

import (
	"bytes"
	"context"
	"io"
	"math"
	"sync"
	"time"

	"gavel/cas"
	"gavel/internal/base/caches"
)

const (
	// MaxBlobBytes is the size of the largest blob that is kept.
	MaxBlobBytes = 1 << 20
	// maxBytes limits the memory of all cached blobs. Each blob counts with entryBytes extra, for its digest and its list
	// entry.
	maxBytes   = 64 << 20
	entryBytes = 256
	// unusedFor is how long a cache from NewShrinking keeps an unused blob.
	unusedFor = 10 * time.Second
)

// Blobs is an LRU cache of blobs. It is safe for concurrent use. A nil Blobs stores nothing.
type Blobs struct {
	mu       sync.Mutex
	known    caches.LRU[cas.Digest, *entry]
	bytes    int
	minBytes int // age alone does not shrink the set below this
}

type entry struct {
	raw  []byte
	used time.Time
}

// New returns an empty cache that evicts blobs only when it is full.
func New() *Blobs { return NewShrinking(maxBytes) }

// NewShrinking returns an empty cache that frees memory when it is idle. While it is larger than minBytes, it evicts
// blobs that were unused for ten seconds.
func NewShrinking(minBytes int) *Blobs {
	b := &Blobs{minBytes: minBytes}
	b.known = caches.NewUnlockedLRU(math.MaxInt, func(_ cas.Digest, e *entry) { b.bytes -= len(e.raw) + entryBytes })
	return b
}

// Add keeps the blobs of at most MaxBlobBytes. The caller must not change them afterwards.
func (b *Blobs) Add(blobs ...[]byte) {
	for _, raw := range blobs {
		if len(raw) <= MaxBlobBytes {
			b.AddAnySize(raw)
		}
	}
}

// AddAnySize is Add for one blob, which may be larger than MaxBlobBytes.
func (b *Blobs) AddAnySize(raw []byte) {
	if b == nil {
		return
	}
	d, now := cas.Of(raw), time.Now()
	b.mu.Lock()
	defer b.mu.Unlock()
	if e, ok := b.known.Get(d); ok {
		e.used = now
		return
	}
	b.known.Add(d, &entry{raw, now})
	for b.bytes += len(raw) + entryBytes; b.bytes > b.minBytes; b.known.RemoveOldest() {
		if _, oldest, _ := b.known.GetOldest(); b.bytes <= maxBytes && now.Sub(oldest.used) < unusedFor {
			return
		}
	}
}

// Get returns a blob if it is kept. The caller must not change it.
func (b *Blobs) Get(d cas.Digest) ([]byte, bool) {
	if b == nil {
		return nil, false
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	e, ok := b.known.Get(d)
	if !ok {
		return nil, false
	}
	e.used = time.Now()
	return e.raw, true
}

// Before returns a fetcher that serves cached blobs from b, and fetches the others from next.
func (b *Blobs) Before(next cas.Fetcher) cas.Fetcher { return before{b, next} }

type before struct {
	kept *Blobs
	next cas.Fetcher
}

// ForTree returns the fetcher for one walk over the directories under root. If from has a method Tree, as a client does
// that fetches all directories in one call, ForTree returns the result of Tree. Otherwise it returns from. A fetcher
// that wraps another should forward Tree.
func ForTree(from cas.Fetcher, root cas.Digest) cas.Fetcher {
	if whole, ok := from.(interface{ Tree(cas.Digest) cas.Fetcher }); ok {
		return whole.Tree(root)
	}
	return from
}

// Tree implements the optional method that ForTree calls.
func (f before) Tree(root cas.Digest) cas.Fetcher { return before{f.kept, ForTree(f.next, root)} }

// Fetch implements cas.Fetcher.
func (f before) Fetch(ctx context.Context, ds []cas.Digest, sink func(cas.Digest, io.Reader) error) error {
	var rest []cas.Digest
	for _, d := range cas.Unique(ds) {
		if raw, ok := f.kept.Get(d); !ok {
			rest = append(rest, d)
		} else if err := sink(d, bytes.NewReader(raw)); err != nil {
			return err
		}
	}
	if len(rest) == 0 {
		return nil
	}
	return f.next.Fetch(ctx, rest, sink)
}
