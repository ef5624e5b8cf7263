package mirror

import (
	"context"
	"sync"
	"time"
)

// merger combines the items of concurrent callers, so that one call to each peer serves them all. A call collects items
// until somebody starts it. If another call is in flight, it goes on collecting until that one has its majority, but for
// at most mergeWait.
type merger[I, R any] struct {
	mu   sync.Mutex    // guards the fields below, and the items of next
	next *merged[I, R] // the call that is collecting items; may be nil
	last chan struct{} // the channel `done` of the newest call
}

type merged[I, R any] struct {
	items []I
	bytes int
	start func() // may be called more than once

	done   chan struct{} // closed when the fields below are set
	result R
	err    error
}

// join adds items to the next call to the peers, which is still collecting items. It returns that call, and the
// position of items[0] among the call's items. If no call is collecting, or that call is full, join makes a new one.
// The function `run` performs a call, and all callers of join must pass the same function.
func (g *merger[I, R]) join(items []I, bytes int, run func([]I) (R, error)) (call *merged[I, R], at int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if call = g.next; call == nil || len(call.items)+len(items) > maxKeys || call.bytes+bytes > batchBytes {
		if call != nil {
			call.start()
		}
		next, previous := &merged[I, R]{done: make(chan struct{})}, g.last
		next.start = sync.OnceFunc(func() { go g.run(next, previous, run) })
		call, g.next, g.last = next, next, next.done
	}
	at = len(call.items)
	call.items, call.bytes = append(call.items, items...), call.bytes+bytes
	return call, at
}

// start starts the call that is collecting items, if there is one.
func (g *merger[I, R]) start() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.next != nil {
		g.next.start()
	}
}

func (g *merger[I, R]) run(call *merged[I, R], previous <-chan struct{}, run func([]I) (R, error)) {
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
	call.result, call.err = run(call.items)
}

// wait starts the call and returns its result. If ctx ends first, the call continues for the other callers.
func (call *merged[I, R]) wait(ctx context.Context) (none R, _ error) {
	call.start()
	select {
	case <-call.done:
		return call.result, call.err
	case <-ctx.Done():
		return none, ctx.Err()
	}
}
