package storage

import (
	"math"
	"sync"

	"gavel/cas"
	"gavel/internal/base/caches"
)

// memoryBytes limits the in-memory cache of small blobs, in which each blob counts entryBytes extra. The cache helps
// because a coordinator reads an action's command, directories and manifest several times, and each worker fetches the
// same inputs.
const (
	memoryBytes = 64 << 20
	entryBytes  = 256
)

// memory caches the contents of recently read or written small blobs.
type memory struct {
	mu    sync.Mutex // guards what follows
	blobs caches.LRU[cas.Digest, []byte]
	bytes int
}

func newMemory() *memory {
	blobs := caches.NewUnlockedLRU[cas.Digest, []byte](math.MaxInt, nil)
	return &memory{blobs: blobs}
}

func (m *memory) get(d cas.Digest) ([]byte, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.blobs.Get(d)
}

func (m *memory) add(d cas.Digest, content []byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, ok := m.blobs.Get(d); ok {
		return
	}
	m.blobs.Add(d, content)
	for m.bytes += cap(content) + entryBytes; m.bytes > memoryBytes; {
		_, oldest, _ := m.blobs.RemoveOldest()
		m.bytes -= cap(oldest) + entryBytes
	}
}
