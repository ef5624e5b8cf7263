package cas

import (
	"context"
	"sync"
	"time"
)

// mergeWait is the longest that a Merger holds a call back while the previous one is still running.
const mergeWait = 5 * time.Millisecond

// Merger combines the items of concurrent callers, so that one call serves them all. A call collects items until
// somebody starts it. If another call is running, it goes on collecting until that one ends, but for at most 5 ms.
type Merger[I, R any] struct {
	// MaxItems and MaxBytes limit a call, unless one caller alone exceeds them.
	MaxItems, MaxBytes int
	// Run performs a call.
	Run func([]I) (R, error)

	mu   sync.Mutex    // guards the fields below, and the items of next
	next *Merged[I, R] // the call that is collecting items; may be nil
	last chan struct{} // the channel `done` of the newest call
}

// Merged is one call of a Merger.
type Merged[I, R any] struct {
	items []I
	bytes int
	start func()

	done   chan struct{} // closed when the fields below are set
	result R
	err    error
}

// Join adds items to the call that is collecting items. It returns that call, and the position of items[0] among the
// call's items. If no call is collecting, or that call is full, Join makes a new one.
func (g *Merger[I, R]) Join(items []I, bytes int) (call *Merged[I, R], at int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if call = g.next; call == nil || len(call.items)+len(items) > g.MaxItems || call.bytes+bytes > g.MaxBytes {
		if call != nil {
			call.start()
		}
		next, previous := &Merged[I, R]{done: make(chan struct{})}, g.last
		next.start = sync.OnceFunc(func() { go g.run(next, previous) })
		call, g.next, g.last = next, next, next.done
	}
	at = len(call.items)
	call.items, call.bytes = append(call.items, items...), call.bytes+bytes
	return call, at
}

// Start starts the call that is collecting items, if there is one.
func (g *Merger[I, R]) Start() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.next != nil {
		g.next.start()
	}
}

func (g *Merger[I, R]) run(call *Merged[I, R], previous <-chan struct{}) {
	defer close(call.done)
	if previous != nil {
		select {
		case <-previous:
		case <-time.After(mergeWait):
		}
	}
	g.mu.Lock()
	if g.next == call {
		g.next = nil
	}
	g.mu.Unlock()
	call.result, call.err = g.Run(call.items)
}

// Start starts the call, unless it has started.
func (call *Merged[I, R]) Start() { call.start() }

// Wait starts the call and returns its result. If ctx ends first, the call continues for the other callers.
func (call *Merged[I, R]) Wait(ctx context.Context) (none R, _ error) {
	call.start()
	select {
	case <-call.done:
		return call.result, call.err
	case <-ctx.Done():
		return none, ctx.Err()
	}
}
