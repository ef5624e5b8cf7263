package scope

import (
	"container/list"
	"context"
	"sync"

	"gavel/cas"
	"gavel/cas/tree"
)

// Reaches computes the sets of actions and remembers them. Each set belongs to one account,
// because another account may be allowed to read less.
type Reaches struct {
	store  cas.Store
	access Access
	limits tree.Limits

	mu     sync.Mutex
	known  map[reachKey]*list.Element // of recent; guarded by mu
	recent *list.List                 // of *reach, last used first; guarded by mu
	size   int                        // total number of digests in known
}

type reachKey struct {
	account [32]byte
	action  cas.Digest
	named   bool // the set is only what the action names, and the account may not have all of it
}

type reach struct {
	key reachKey
	set *Set
}

// NewReaches returns a Reaches for store. access decides who may read what.
func NewReaches(store cas.Store, access Access, l tree.Limits) *Reaches {
	return &Reaches{store: store, access: access, limits: l, known: map[reachKey]*list.Element{}, recent: list.New()}
}

// Of returns the set of account's action (see Reach). Two concurrent calls for an unknown set both
// compute it.
func (r *Reaches) Of(ctx context.Context, account [32]byte, action cas.Digest) (*Set, error) {
	s, _, err := r.of(ctx, account, action)
	return s, err
}

// of is Of. fresh says that the set was computed now, and so that the store has all of it.
func (r *Reaches) of(ctx context.Context, account [32]byte, action cas.Digest) (s *Set, fresh bool, err error) {
	k := reachKey{account: account, action: action}
	if s = r.find(k); s != nil {
		return s, false, nil
	}
	if s, err = Reach(ctx, NewView(r.store, r.access, account), action, r.limits); err != nil {
		return nil, false, err
	}
	r.keep(k, s)
	return s, true, nil
}

// Has reports whether d belongs to account's action, and the account may read it. Unlike Of it does not look at the
// other files, of which a worker has most in its cache.
func (r *Reaches) Has(ctx context.Context, account [32]byte, action, d cas.Digest) (_ bool, err error) {
	if s := r.find(reachKey{account: account, action: action}); s != nil {
		return s.Has(d), nil
	}
	k := reachKey{account, action, true}
	s := r.find(k)
	if s == nil {
		if s, _, err = named(ctx, NewView(r.store, r.access, account), action, r.limits); err != nil {
			return false, err
		}
		r.keep(k, s)
	}
	if !s.Has(d) {
		return false, nil
	}
	return r.access.MayRead(ctx, account, d)
}

// find returns a set that is remembered, or nil.
func (r *Reaches) find(k reachKey) *Set {
	r.mu.Lock()
	defer r.mu.Unlock()
	e, ok := r.known[k]
	if !ok {
		return nil
	}
	r.recent.MoveToFront(e)
	return e.Value.(*reach).set
}

// keep remembers a set, in place of those that were not used for the longest time.
func (r *Reaches) keep(k reachKey, s *Set) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, raced := r.known[k]; raced || s.Len() > maxCachedDigests {
		return
	}
	r.known[k] = r.recent.PushFront(&reach{k, s})
	r.size += s.Len()
	for r.size > maxCachedDigests {
		last := r.recent.Remove(r.recent.Back()).(*reach)
		delete(r.known, last.key)
		r.size -= last.set.Len()
	}
}

// Held returns the set of account's action, if the store still has all of it: unused blobs may
// have been removed since the set was computed. This counts as a use of each blob. If a blob is
// missing, the error wraps cas.ErrNotFound.
func (r *Reaches) Held(ctx context.Context, account [32]byte, action cas.Digest) (*Set, error) {
	s, fresh, err := r.of(ctx, account, action)
	if err != nil || fresh {
		return s, err
	}
	missing, err := r.store.Missing(ctx, s.Digests())
	if err != nil || len(missing) == 0 {
		return s, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	k := reachKey{account: account, action: action}
	if e, ok := r.known[k]; ok {
		r.recent.Remove(e)
		delete(r.known, k)
		r.size -= e.Value.(*reach).set.Len()
	}
	return nil, &MissingError{missing}
}
