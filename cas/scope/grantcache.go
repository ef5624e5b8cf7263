package scope

import (
	"sync"

	"gavel/cas"
)

// known are grants that were found or made lately, so that not every question needs the disk. A grant
// is taken back only by Accounts.Sweep.
type known struct {
	mu       sync.RWMutex
	accounts map[[32]byte]uint32 // a short number for each; guarded by mu
	grants   map[grant]struct{}  // guarded by mu
}

type grant struct {
	account uint32
	sum     [32]byte
	size    int64
}

func newKnown() *known {
	return &known{accounts: map[[32]byte]uint32{}, grants: map[grant]struct{}{}}
}

func (k *known) has(account [32]byte, d cas.Digest) bool {
	k.mu.RLock()
	defer k.mu.RUnlock()
	n, ok := k.accounts[account]
	if ok {
		_, ok = k.grants[grant{n, d.Sum(), d.Size}]
	}
	return ok
}

func (k *known) add(account [32]byte, ds ...cas.Digest) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(k.grants)+len(ds) > maxKnownGrants { // simpler than forgetting the oldest, and the disk has all
		clear(k.grants)
		clear(k.accounts)
	}
	n, ok := k.accounts[account]
	if !ok {
		n = uint32(len(k.accounts))
		k.accounts[account] = n
	}
	for _, d := range ds[:min(len(ds), maxKnownGrants)] {
		k.grants[grant{n, d.Sum(), d.Size}] = struct{}{}
	}
}

func (k *known) forget(account [32]byte, d cas.Digest) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if n, ok := k.accounts[account]; ok {
		delete(k.grants, grant{n, d.Sum(), d.Size})
	}
}
