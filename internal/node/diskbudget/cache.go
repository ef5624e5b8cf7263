package diskbudget

import (
	"context"
	"errors"
	"io"

	"gavel/cas"
)

// Cached wraps the store of an external blob service, and caches its large blobs in a local store when they are read.
// The service still decides which blobs exist, and is notified of every use.
type Cached struct {
	cas.Store
	Here   cas.Store // is admitted by Budget
	Budget *Budget
}

// PutAll implements cas.Batcher.
func (c Cached) PutAll(ctx context.Context, blobs []cas.Content) []error {
	return cas.PutAll(ctx, c.Store, blobs)
}

// ReadMany implements cas.Reader.
func (c Cached) ReadMany(ctx context.Context, ds []cas.Digest) map[cas.Digest][]byte {
	return cas.ForwardBulk(ctx, c.Store, ds)
}

// Open implements cas.Store. If the budget has no space for a blob, the blob is read without being cached.
func (c Cached) Open(ctx context.Context, d cas.Digest) (io.ReadCloser, error) {
	if d.Size <= smallBytes { // the question whether it exists costs as much as the blob
		return c.Store.Open(ctx, d)
	}
	if r, err := c.Here.Open(ctx, d); err == nil {
		missing, err := c.Store.Missing(ctx, []cas.Digest{d})
		if err == nil && len(missing) == 0 {
			return r, nil
		}
		r.Close()
	}
	r, err := c.Store.Open(ctx, d)
	if err != nil || c.Budget.excess(100, 2)+c.Budget.Cost(d) > 0 {
		return r, err
	}
	from, to := io.Pipe()
	t := &tee{from: r, to: to, left: d.Size, stored: make(chan struct{})}
	go func() {
		defer close(t.stored)
		from.CloseWithError(c.Here.Put(context.WithoutCancel(ctx), d, from))
	}()
	return t, nil
}

// tee copies a blob to the cache while it is read. The reader never learns that the cache has failed.
type tee struct {
	from   io.ReadCloser
	to     *io.PipeWriter
	left   int64
	stored chan struct{} // closed when the cache has the blob, or has given up
}

func (t *tee) Read(p []byte) (int, error) {
	n, err := t.from.Read(p)
	if n > 0 {
		_, _ = t.to.Write(p[:n])
	}
	if t.left -= int64(n); t.left == 0 {
		t.to.Close()
	}
	return n, err
}

func (t *tee) Close() error {
	t.to.CloseWithError(errors.New("the reader was closed")) // it does not replace an earlier Close
	<-t.stored
	return t.from.Close()
}
