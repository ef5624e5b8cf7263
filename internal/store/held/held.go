// Package held keeps small blobs in memory that arrived unasked or passed through, so that reading them takes no round
// trip. It computes each digest itself, so no sender is trusted. Any blob may be forgotten.
package held

import (
	"bytes"
	"context"
	"io"
	"math"
	"sync"

	"github.com/hashicorp/golang-lru/v2/simplelru"

	"gavel/cas"
)

const (
	// MaxBlobBytes is the size of the largest blob that is kept.
	MaxBlobBytes = 1 << 20
	// maxBytes bounds the memory of all blobs, each with entryBytes for its digest and its place in the list.
	maxBytes   = 64 << 20
	entryBytes = 256
)

// Blobs forgets the blob that was used longest ago. It is safe for concurrent use. A nil Blobs keeps nothing.
type Blobs struct {
	mu    sync.Mutex
	known *simplelru.LRU[cas.Digest, []byte]
	bytes int
}

// New returns an empty set.
func New() *Blobs {
	b := &Blobs{}
	b.known, _ = simplelru.NewLRU(math.MaxInt, func(_ cas.Digest, raw []byte) { b.bytes -= len(raw) + entryBytes }) // it fails only without a size
	return b
}

// Add keeps blobs. The caller must not change them afterwards.
func (b *Blobs) Add(blobs ...[]byte) {
	for _, raw := range blobs {
		if b != nil && len(raw) <= MaxBlobBytes {
			b.add(cas.Of(raw), raw)
		}
	}
}

func (b *Blobs) add(d cas.Digest, raw []byte) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if _, ok := b.known.Get(d); ok {
		return
	}
	b.known.Add(d, raw)
	for b.bytes += len(raw) + entryBytes; b.bytes > maxBytes; {
		b.known.RemoveOldest()
	}
}

// Get returns a blob if it is kept. The caller must not change it.
func (b *Blobs) Get(d cas.Digest) ([]byte, bool) {
	if b == nil {
		return nil, false
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.known.Get(d)
}

// Before returns a fetcher that asks next only for the blobs that are not kept.
func (b *Blobs) Before(next cas.Fetcher) cas.Fetcher { return before{b, next} }

type before struct {
	kept *Blobs
	next cas.Fetcher
}

// ForTree returns the fetcher for one walk over the directories under root. That is from, unless it has a method Tree,
// as a client has that gets all directories in one call. A fetcher around another passes Tree on.
func ForTree(from cas.Fetcher, root cas.Digest) cas.Fetcher {
	if whole, ok := from.(interface{ Tree(cas.Digest) cas.Fetcher }); ok {
		return whole.Tree(root)
	}
	return from
}

// Tree serves ForTree.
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
