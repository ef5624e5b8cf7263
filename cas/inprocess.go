package cas

import (
	"context"
	"io"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
)

// InProcess adapts a Store in this process to the Uploader and Fetcher interfaces. It copies each blob
// with a separate call, because there are no network round trips that batching could save.
type InProcess struct{ Store }

// Upload implements Uploader.
func (p InProcess) Upload(ctx context.Context, blobs []Blob, done func(Digest)) error {
	var mu sync.Mutex
	return Parallel(ctx, copyStreams, blobs, func(ctx context.Context, b Blob) error {
		r, err := b.Open()
		if err != nil {
			return err
		}
		defer r.Close()
		if err := p.Put(ctx, b.Digest, r); err != nil {
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		done(b.Digest)
		return nil
	})
}

// Fetch implements Fetcher.
func (p InProcess) Fetch(ctx context.Context, ds []Digest, sink func(Digest, io.Reader) error) error {
	return Parallel(ctx, copyStreams, Unique(ds), func(ctx context.Context, d Digest) error {
		r, err := p.Open(ctx, d)
		if err != nil {
			return err
		}
		defer r.Close()
		return sink(d, r)
	})
}

// Parallel calls do for every item, with at most n calls at a time. After the first error it starts no
// more calls, cancels the context of the running calls, and returns the error.
func Parallel[T any](ctx context.Context, n int, items []T, do func(context.Context, T) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var next atomic.Int64
	work := func() {
		for ctx.Err() == nil {
			i := next.Add(1) - 1
			if i >= int64(len(items)) {
				return
			}
			if err := do(ctx, items[i]); err != nil {
				cancel(err)
			}
		}
	}
	var wg sync.WaitGroup
	for range min(n, len(items)) - 1 {
		wg.Go(work)
	}
	work() // the caller's goroutine works too, so the common case of one item starts no goroutine
	wg.Wait()
	return context.Cause(ctx)
}

// filterPart is how many digests one goroutine checks at a time. A smaller part
// is not worth another goroutine.
const filterPart = 256

// Filter returns the digests for which `keep` returns true, in their order. For
// a long list it uses all processors.
func Filter(ctx context.Context, ds []Digest, keep func(Digest) (bool, error)) ([]Digest, error) {
	kept := make([][]Digest, (len(ds)+filterPart-1)/filterPart)
	parts := make([]int, len(kept))
	for i := range parts {
		parts[i] = i
	}
	err := Parallel(ctx, runtime.GOMAXPROCS(0), parts, func(_ context.Context, i int) error {
		for _, d := range ds[i*filterPart : min((i+1)*filterPart, len(ds))] {
			ok, err := keep(d)
			if err != nil {
				return err
			}
			if ok {
				kept[i] = append(kept[i], d)
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return slices.Concat(kept...), nil
}
