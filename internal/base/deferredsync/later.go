// Package deferredsync lets a caller defer blocking waits, such as disk syncs, in the functions that it calls. An upload uses
// it so that a blob and its access grant share one sync, although the interfaces between them know nothing of syncs. A
// deferred wait always runs in the end.
package deferredsync

import (
	"cmp"
	"context"
	"sync"
)

type key struct{}

type waits struct {
	mu       sync.Mutex // guards what follows
	all      []func() error
	finished bool
}

// Collect returns a context under which Do defers its waits. finish runs all deferred waits, and returns the first
// error. The caller must not acknowledge any work done under the context until finish has returned.
func Collect(ctx context.Context) (_ context.Context, finish func() error) {
	w := new(waits)
	return context.WithValue(ctx, key{}, w), func() (err error) {
		w.mu.Lock()
		all := w.all
		w.all, w.finished = nil, true
		w.mu.Unlock()
		for _, wait := range all {
			err = cmp.Or(err, wait())
		}
		return err
	}
}

// Do calls wait at once, unless ctx comes from Collect and its finish function has not been called yet. In that case Do
// queues wait for that function, and returns nil.
func Do(ctx context.Context, wait func() error) error {
	if w, ok := ctx.Value(key{}).(*waits); ok && w.add(wait) {
		return nil
	}
	return wait()
}

func (w *waits) add(wait func() error) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.finished {
		w.all = append(w.all, wait)
	}
	return !w.finished
}
