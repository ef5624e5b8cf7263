package mirror

import (
	"context"
	"sync"
	"time"
)

// merger combines the items of concurrent callers, so that one call to each peer serves them all. A call starts at once if
// none is in flight. Otherwise it collects items until the previous call has its majority, but for at most mergeWait.
type merger[I, R any] struct {
	mu   sync.Mutex    // guards the fields below, and the items of next
	next *merged[I, R] // the call that is collecting items; may be nil
	last chan struct{} // the channel `done` of the newest call
}

type merged[I, R any] struct {
	items []I
	bytes int

	done   chan struct{} // closed when the fields below are set
	result R
	err    error
}

// join adds items to the next call to the peers, which is still collecting items. It returns that call, and the
// position of items[0] among the call's items. If no call is collecting, or that call is full, join starts a new one.
// The function `run` performs a call, and all callers of join must pass the same function.
func (g *merger[I, R]) join(items []I, bytes int, run func([]I) (R, error)) (call *merged[I, R], at int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if call = g.next; call == nil || len(call.items)+len(items) > maxKeys || call.bytes+bytes > batchBytes {
		call = &merged[I, R]{done: make(chan struct{})}
		go g.run(call, g.last, run)
		g.next, g.last = call, call.done
	}
	at = len(call.items)
	call.items, call.bytes = append(call.items, items...), call.bytes+bytes
	return call, at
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

// wait returns the call's result. If ctx ends first, the call continues for the other callers.
func (call *merged[I, R]) wait(ctx context.Context) (none R, _ error) {
	select {
	case <-call.done:
		return call.result, call.err
	case <-ctx.Done():
		return none, ctx.Err()
	}
}
