package visibility

import (
	"context"
	"errors"

	"gavel/cas"
)

// ErrDenied says that an account may not store a blob now.
var ErrDenied = errors.New("not allowed")

// Access decides what an account may do with a blob. Implementations are safe for concurrent use.
// Assignments and quotas are added by wrapping an Access.
type Access interface {
	// MayRead reports whether account may learn whether d exists, and read it.
	MayRead(ctx context.Context, account [32]byte, d cas.Digest) (bool, error)
	// MayWrite returns nil if account may upload d, else an error wrapping ErrDenied.
	MayWrite(ctx context.Context, account [32]byte, d cas.Digest) error
	// Grant allows account to read ds from now on. The caller must make sure that this is right.
	// For example, before granting a requester the blobs in a worker's manifest, check that the
	// worker's own View has all of them. Otherwise a forged manifest could reveal the blobs of
	// others.
	Grant(ctx context.Context, account [32]byte, ds []cas.Digest) error
}

func validate(ds []cas.Digest) error {
	for _, d := range ds {
		if err := d.Validate(); err != nil {
			return err
		}
	}
	return nil
}

// ManyAccess is an Access that decides about many blobs faster in one call than one by one.
type ManyAccess interface {
	Access
	// Unreadable returns the digests in ds that account may not read.
	Unreadable(ctx context.Context, account [32]byte, ds []cas.Digest) ([]cas.Digest, error)
}

// unreadable returns the digests in ds that account may not read. It uses a single call if a is a ManyAccess.
func unreadable(ctx context.Context, a Access, account [32]byte, ds []cas.Digest) (closed []cas.Digest, err error) {
	if many, ok := a.(ManyAccess); ok {
		return many.Unreadable(ctx, account, ds)
	}
	for _, d := range ds {
		ok, err := a.MayRead(ctx, account, d)
		if err != nil {
			return nil, err
		}
		if !ok {
			closed = append(closed, d)
		}
	}
	return closed, nil
}

// Unreadable implements ManyAccess. It agrees with MayRead, with one exception. A blob that is an input of one
// assignment and an output of another counts as unreadable until the account has uploaded it. Otherwise the worker
// would skip the upload, and its delivery would lack the blob.
func (l assigned) Unreadable(ctx context.Context, account [32]byte, ds []cas.Digest) ([]cas.Digest, error) {
	rest := make([]cas.Digest, 0, len(ds))
	var failed error
	for _, d := range ds {
		ok, err := l.reads(ctx, account, d)
		if cas.StoreFailed(err) {
			return nil, err
		}
		if err != nil {
			failed = err
		}
		if !ok || err != nil || l.writes != nil && l.writes(ctx, account, d) == nil {
			rest = append(rest, d)
		}
	}
	closed, err := unreadable(ctx, l.Access, account, rest)
	if err == nil && len(closed) > 0 {
		err = failed
	}
	return closed, err
}
