package farmtasks

import (
	"cmp"
	"context"
	"sync"

	"gavel/internal/base/retry"
)

// tasks runs one goroutine for each duty that the state names, and cancels it when the
// state no longer names the duty. Only Run's loop may use it.
type tasks[K comparable, V any] struct {
	ctx     context.Context
	group   *sync.WaitGroup
	do      func(ctx context.Context, duty V)
	running map[K]context.CancelFunc
}

func newTasks[K comparable, V any](ctx context.Context, group *sync.WaitGroup, do func(context.Context, V)) *tasks[K, V] {
	return &tasks[K, V]{ctx: ctx, group: group, do: do, running: make(map[K]context.CancelFunc)}
}

// reconcile starts new duties and cancels those that are no longer wanted. A duty that
// ended by itself is not started again while it stays wanted, because the state will soon
// drop it.
func (t *tasks[K, V]) reconcile(wanted map[K]V) {
	for k, cancel := range t.running {
		if _, ok := wanted[k]; !ok {
			cancel()
			delete(t.running, k)
		}
	}
	for k, v := range wanted {
		if _, ok := t.running[k]; ok {
			continue
		}
		ctx, cancel := context.WithCancel(t.ctx)
		t.running[k] = cancel
		t.group.Go(func() { t.do(ctx, v) })
	}
}

// byKey returns duties as a map by their keys.
func byKey[K comparable, V any](duties []V, key func(V) K) map[K]V {
	out := make(map[K]V, len(duties))
	for _, v := range duties {
		out[key(v)] = v
	}
	return out
}

// backoff returns the pauses between the tries of one duty.
func backoff() retry.Backoff { return retry.Backoff{First: retryMin, Most: retryMax} }

// awaitTurn waits until it is this node's turn to make a proposal that any coordinator could make. The leader does not wait.
// The other nodes wait longer the later they are in the roster. So an inactive leader causes only a short delay, and
// the same proposal is rarely made twice. The result is false if ctx has ended.
func (d *Duties) awaitTurn(ctx context.Context) bool {
	roster := d.roster()
	for range cmp.Or(int(d.indexIn(roster)), len(roster)+1) {
		if d.config.Propose.Leads() {
			break
		}
		if !retry.Pause(ctx, rankDelay) {
			return false
		}
	}
	return ctx.Err() == nil
}
