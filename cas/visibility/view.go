package visibility

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"sync/atomic"

	"gavel/cas"
	"gavel/internal/base/deferredsync"
)

// View is a store as one account sees it.
type View struct {
	store   cas.Store
	access  Access
	account [32]byte
}

var _ cas.Batcher = View{}

// NewView returns account's view of store.
func NewView(store cas.Store, access Access, account [32]byte) View {
	return View{store, access, account}
}

// Missing implements cas.Store. Blobs that the account may not read are missing.
func (v View) Missing(ctx context.Context, ds []cas.Digest) ([]cas.Digest, error) {
	if err := validate(ds); err != nil {
		return nil, err
	}
	ds = slices.DeleteFunc(cas.Unique(ds), func(d cas.Digest) bool { return d == cas.Empty })
	closed, err := unreadable(ctx, v.access, v.account, ds)
	if err != nil {
		return nil, err
	}
	missing := make(map[cas.Digest]bool, len(closed))
	for _, d := range closed {
		missing[d] = true
	}
	readable := slices.DeleteFunc(slices.Clone(ds), func(d cas.Digest) bool { return missing[d] })
	gone, err := v.store.Missing(ctx, readable)
	if err != nil {
		return nil, err
	}
	for _, d := range gone {
		missing[d] = true
	}
	return slices.DeleteFunc(ds, func(d cas.Digest) bool { return !missing[d] }), nil
}

// Open implements cas.Store. A blob that the account may not read gives the same error as one that
// does not exist.
func (v View) Open(ctx context.Context, d cas.Digest) (io.ReadCloser, error) {
	if err := d.Validate(); err != nil {
		return nil, err
	}
	if d != cas.Empty {
		if ok, err := v.access.MayRead(ctx, v.account, d); !ok || err != nil {
			return nil, cmp.Or(err, cas.NotFound(d))
		}
	}
	return v.store.Open(ctx, d)
}

// ReadMany implements cas.Reader. It returns only blobs that the account may read. After the first blob that the
// account may not read, it checks no further ones. Each such refusal costs a query to the other coordinators, and the
// caller repeats that query when it opens the blob singly.
func (v View) ReadMany(ctx context.Context, ds []cas.Digest) map[cas.Digest][]byte {
	if _, ok := v.store.(cas.BulkReader); !ok {
		return nil
	}
	var refused atomic.Bool
	readable, _ := cas.Filter(ctx, ds, func(d cas.Digest) (ok bool, err error) { // none after an error
		if !refused.Load() {
			if ok, err = v.access.MayRead(ctx, v.account, d); !ok {
				refused.Store(true)
			}
		}
		return ok, err
	})
	return cas.ForwardBulk(ctx, v.store, readable)
}

// Put implements cas.Store. The account may read the blob afterwards.
func (v View) Put(ctx context.Context, d cas.Digest, r io.Reader) error {
	if err := v.mayWrite(ctx, d); err != nil {
		return err
	}
	if d == cas.Empty {
		return v.store.Put(ctx, d, r)
	}
	// Who has sent the content may read it, whether or not it comes to be stored. A crash may leave a
	// blob that nobody can see, or a note of one that is not there. The uploader got no answer, and sends
	// it again. The grant is written first and waited for last, so the blob's sync covers it.
	granting, granted := deferredsync.Collect(cas.Arrived(ctx, d))
	err := cas.PutNoting(ctx, v.store, d, r, func() error { return v.access.Grant(granting, v.account, []cas.Digest{d}) })
	return cmp.Or(err, granted())
}

func (v View) mayWrite(ctx context.Context, d cas.Digest) error {
	if err := errors.Join(ctx.Err(), d.Validate()); err != nil || d == cas.Empty {
		return err
	}
	return v.access.MayWrite(ctx, v.account, d)
}

// PutAll implements cas.Batcher. It grants all blobs with one write.
func (v View) PutAll(ctx context.Context, blobs []cas.Content) []error {
	errs := make([]error, len(blobs))
	allowed, at := make([]cas.Content, 0, len(blobs)), make([]int, 0, len(blobs))
	for i, b := range blobs {
		if errs[i] = v.mayWrite(ctx, b.Digest); errs[i] == nil {
			allowed, at = append(allowed, b), append(at, i)
		}
	}
	// As in Put, the grants share the sync of the blobs.
	var sent []cas.Digest
	for _, b := range allowed {
		if b.Digest != cas.Empty && cas.Of(b.Data) == b.Digest {
			sent = append(sent, b.Digest)
		}
	}
	granting, granted := deferredsync.Collect(cas.Arrived(ctx, sent...))
	var err error
	if len(sent) > 0 {
		err = v.access.Grant(granting, v.account, sent)
	}
	stored := cas.PutAll(ctx, v.store, allowed)
	err = cmp.Or(err, granted())
	for k, i := range at {
		errs[i] = cmp.Or(stored[k], err)
	}
	return errs
}
