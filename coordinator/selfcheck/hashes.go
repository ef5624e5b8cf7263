package selfcheck

import "sync"

// Hashes remembers the state hash after each of the last entries. The zero value is empty, and it is
// safe for concurrent use.
type Hashes struct {
	mu     sync.Mutex
	last   uint64
	recent [hashesKept]struct {
		index uint64
		hash  [32]byte
	}
}

// Add records the state hash after the newest Raft entry, or after a snapshot.
func (h *Hashes) Add(index uint64, hash [32]byte) {
	h.mu.Lock()
	defer h.mu.Unlock()
	at := &h.recent[index%hashesKept]
	h.last, at.index, at.hash = index, index, hash
}

func (h *Hashes) applied() uint64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.last
}

// at returns the hash after an entry, or nil.
func (h *Hashes) at(index uint64) []byte {
	h.mu.Lock()
	defer h.mu.Unlock()
	if at := h.recent[index%hashesKept]; at.index == index && index > 0 {
		return at.hash[:]
	}
	return nil
}
