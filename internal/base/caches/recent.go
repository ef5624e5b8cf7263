package caches

import (
	"context"
	"sync"
	"time"
)

// This file caches results for a short time, so that many callers with the same key cause only one call. It never
// caches an error. If a caller's context is cancelled, the callers that wait for its result do not fail.

// maxAnswers bounds the answers that are remembered.
const maxAnswers = 1024

// Recent is a short-lived cache of values by key. It is safe for concurrent use.
type Recent[K comparable, V any] struct {
	keep time.Duration

	mu    sync.Mutex // makes a look-up and its insertion one step
	known LRU[K, *answer[V]]
}

type answer[V any] struct {
	done  chan struct{} // closed when what follows is set
	value V
	err   error
	left  bool // the caller that asked has left
	until time.Time
}

// NewRecent returns a cache whose values expire after keep.
func NewRecent[K comparable, V any](keep time.Duration) *Recent[K, V] {
	known := NewLRU[K, *answer[V]](maxAnswers)
	return &Recent[K, V]{keep: keep, known: known}
}

// Get returns the cached value for key. If another caller is computing the value, Get waits for it. Otherwise Get calls
// ask, and caches the value if ask returns lasts as true and no error.
func (a *Recent[K, V]) Get(ctx context.Context, key K, ask func() (value V, lasts bool, err error)) (none V, _ error) {
	for {
		x, own := a.join(key)
		if own {
			var lasts bool
			if x.value, lasts, x.err = ask(); lasts && x.err == nil {
				x.until = time.Now().Add(a.keep)
			}
			x.left = x.err != nil && ctx.Err() != nil
			close(x.done)
			return x.value, x.err
		}
		select {
		case <-ctx.Done():
			return none, ctx.Err()
		case <-x.done:
			if !x.left {
				return x.value, x.err
			}
		}
	}
}

// join returns the cached or pending answer for key, or else adds a new pending one. own is true if the answer is new,
// and the caller must then compute it.
func (a *Recent[K, V]) join(key K) (x *answer[V], own bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if x, ok := a.known.Get(key); ok {
		select {
		case <-x.done:
			if time.Now().Before(x.until) {
				return x, false
			}
		default:
			return x, false
		}
	}
	x = &answer[V]{done: make(chan struct{})}
	a.known.Add(key, x)
	return x, true
}

// Forget makes later callers ask again.
func (a *Recent[K, V]) Forget() { a.known.Purge() }
