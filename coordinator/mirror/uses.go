package mirror

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"gavel/cas"
	"gavel/internal/base/caches"
	"gavel/internal/base/retry"
)

// uses tracks the blobs that were read on this machine, so that the peers can be told about them.
type uses struct {
	every func() time.Duration
	told  caches.LRU[cas.Digest, time.Time]
	wake  chan struct{}

	mu     sync.Mutex
	untold map[cas.Digest]struct{} // guarded by mu
}

// ShareUses returns a loop that tells a majority of the coordinators which blobs were read on this machine. If peers have
// evicted such a blob, the loop copies it to a majority again, so a blob in use survives the loss of any one coordinator.
// The callback `every` returns the shortest time between two reports of one blob. Call ShareUses before the first read.
func (b *Blobs) ShareUses(every func() time.Duration) (run func(context.Context)) {
	u := &uses{every: every, wake: make(chan struct{}, 1), untold: map[cas.Digest]struct{}{}}
	u.told = caches.NewLRU[cas.Digest, time.Time](maxUses)
	b.mirrored.uses = u
	return func(ctx context.Context) {
		for retry.Pause(ctx, usesPause) && retry.PauseOr(ctx, compareEvery, u.wake) {
			u.mu.Lock()
			ds := slices.Collect(maps.Keys(u.untold))
			clear(u.untold)
			u.mu.Unlock()
			if _, err := b.mirrored.confirm(ctx, ds, cas.Digest.String); err != nil {
				for _, d := range ds {
					u.told.Remove(d) // the next read or comparison reports the use again
				}
			}
		}
	}
}

// used queues blobs for the next report of ShareUses.
func (s *Store) used(ds ...cas.Digest) {
	u := s.uses
	if u == nil || len(ds) == 0 {
		return
	}
	of, every, now := s.mirror.roster(), u.every(), time.Now()
	if every == 0 || of.Alone() {
		return
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, d := range ds {
		told, _ := u.told.Get(d)
		if now.Sub(told) >= every && len(u.untold) < maxUses && (every < confirmedFor || !s.justShared(of.Changed, d.String())) {
			u.told.Add(d, now)
			u.untold[d] = struct{}{}
			retry.Wake(u.wake)
		}
	}
}

// justShared reports whether the peers have heard of an item in the last seconds, from this machine or from another.
func (s *Store) justShared(roster <-chan struct{}, key string) bool {
	return s.confirmed.has(roster, key) || s.taken.has(roster, key)
}

// copyUnused copies an item from the first peer that has it, without marking the item as used there. It reports success.
func (s *Store) copyUnused(ctx context.Context, key string) bool {
	for _, p := range s.mirror.roster().Others {
		var away bool
		s.mirror.peer(p.ID, func(p *peerState) { away = p.away })
		if away || s.pull(ctx, p, []string{key}, 1) != nil {
			continue
		}
		if version, _ := s.local.Version(key, time.Time{}); version > 0 {
			return true
		}
	}
	return false
}
