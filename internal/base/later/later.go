// Package later lets a caller postpone the waits of the functions that it calls. An upload uses it so that a grant and its
// blob share one sync, although interfaces that know nothing of syncs lie between them. A postponed wait is never dropped.
package later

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

// Collect returns a context under which Do postpones its waits. finish runs all of them, and returns the first error.
// Nothing that was done under the context may be confirmed before that.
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

// Do calls wait, or leaves it to the finish of the context's Collect.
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
