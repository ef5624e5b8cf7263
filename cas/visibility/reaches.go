package visibility

import (
	"cmp"
	"context"
	"sync"

	"gavel/cas"
	"gavel/cas/tree"
	"gavel/internal/base/caches"
)

// Reaches computes and caches the set of blobs that each action needs. The sets are cached per account, because another
// account may be allowed to read less.
type Reaches struct {
	store  cas.Store
	access Access
	limits tree.Limits

	mu    sync.Mutex
	known caches.LRU[reachKey, *Set] // guarded by mu
	size  int                        // total number of digests in known; guarded by mu
}

type reachKey struct {
	account [32]byte
	action  cas.Digest
	named   bool // the set is only what the action names, and the account may not have all of it
}

// NewReaches returns a Reaches for store. access decides who may read what.
func NewReaches(store cas.Store, access Access, l tree.Limits) *Reaches {
	r := &Reaches{store: store, access: access, limits: l}
	r.known = caches.NewUnlockedLRU(maxCachedDigests, func(_ reachKey, s *Set) { r.size -= s.Len() })
	return r
}

// Of returns the set of blobs that the account's action needs, and checks that the account may read them all. The set
// is cached. Two concurrent calls for a set that is not cached both compute it.
func (r *Reaches) Of(ctx context.Context, account [32]byte, action cas.Digest) (*Set, error) {
	s, _, err := r.findOrCompute(ctx, account, action)
	return s, err
}

// findOrCompute implements Of. fresh reports that the set was computed just now, so the store has all its blobs.
func (r *Reaches) findOrCompute(ctx context.Context, account [32]byte, action cas.Digest) (s *Set, fresh bool, err error) {
	k := reachKey{account: account, action: action}
	if s = r.cached(k); s != nil {
		return s, false, nil
	}
	if s, err = Reach(ctx, NewView(r.store, r.access, account), action, r.limits); err != nil {
		return nil, false, err
	}
	r.addToCache(k, s)
	return s, true, nil
}

// Has reports whether the account's action needs the blob d, and the account may read that blob. Unlike Reaches.Of, it
// does not check the action's other files. A worker has most of those in its cache, and never asks for them.
func (r *Reaches) Has(ctx context.Context, account [32]byte, action, d cas.Digest) (bool, error) {
	if s := r.cached(reachKey{account: account, action: action}); s != nil {
		return s.Has(d), nil
	}
	s, err := r.Named(ctx, account, action)
	if err != nil || !s.Has(d) {
		return false, err
	}
	return r.access.MayRead(ctx, account, d)
}

// Named returns the set of blobs that the account's action refers to. It does not check that the account may read the
// input files in that set.
func (r *Reaches) Named(ctx context.Context, account [32]byte, action cas.Digest) (s *Set, err error) {
	if s = r.Remembered(account, action); s == nil {
		if s, _, err = named(ctx, NewView(r.store, r.access, account), action, r.limits); err == nil {
			r.addToCache(reachKey{account, action, true}, s)
		}
	}
	return s, err
}

// Remembered returns the cached set of blobs that the account's action refers to, or nil if the set is not in memory.
// It reads nothing from the store. The account may lack the right to read the input files in the set.
func (r *Reaches) Remembered(account [32]byte, action cas.Digest) *Set {
	return cmp.Or(r.cached(reachKey{account, action, false}), r.cached(reachKey{account, action, true}))
}

// cached returns the cached set for k, or nil.
func (r *Reaches) cached(k reachKey) *Set {
	r.mu.Lock()
	defer r.mu.Unlock()
	s, _ := r.known.Get(k)
	return s
}

// addToCache caches a set. It evicts the least recently used sets if the cache is full.
func (r *Reaches) addToCache(k reachKey, s *Set) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.known.Contains(k) || s.Len() > maxCachedDigests {
		return
	}
	r.known.Add(k, s)
	r.size += s.Len()
	for r.size > maxCachedDigests {
		r.known.RemoveOldest()
	}
}

// Held is like Of, but also checks that the store still has every blob of the set, because unused blobs may have been
// removed since the set was cached. The check counts as a use of each blob. If a blob is missing, the error wraps
// cas.ErrNotFound.
func (r *Reaches) Held(ctx context.Context, account [32]byte, action cas.Digest) (*Set, error) {
	s, fresh, err := r.findOrCompute(ctx, account, action)
	if err != nil || fresh {
		return s, err
	}
	missing, err := r.store.Missing(ctx, s.Digests())
	if err != nil || len(missing) == 0 {
		return s, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.known.Remove(reachKey{account: account, action: action})
	return nil, &MissingError{missing}
}
