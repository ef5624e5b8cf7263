package visibility

import (
	"context"

	"gavel/cas"
)

// WithLeases returns an Access that adds the rights which workers get from their assignments. The wire protocol calls
// an assignment a lease.
//
// An account may read a blob if `access` allows it, or if the callback `reads` returns true. A coordinator uses that
// callback for the inputs of a worker's assignments.
//
// The callback `writes` may be nil. It can refuse an upload that no assignment needs, with an error that wraps
// ErrDenied.
func WithLeases(access Access, reads func(context.Context, [32]byte, cas.Digest) (bool, error),
	writes func(context.Context, [32]byte, cas.Digest) error) Access {
	return assigned{access, reads, writes}
}

type assigned struct {
	Access
	reads  func(context.Context, [32]byte, cas.Digest) (bool, error)
	writes func(context.Context, [32]byte, cas.Digest) error
}

func (l assigned) MayRead(ctx context.Context, account [32]byte, d cas.Digest) (bool, error) {
	// Assignments are in memory, and what a worker reads belongs to them.
	ok, failed := l.reads(ctx, account, d)
	if ok && failed == nil {
		return true, nil
	}
	if ok, err := l.Access.MayRead(ctx, account, d); ok || err != nil {
		return ok, err
	}
	return false, failed
}

func (l assigned) MayWrite(ctx context.Context, account [32]byte, d cas.Digest) error {
	if l.writes != nil {
		if err := l.writes(ctx, account, d); err != nil {
			return err
		}
	}
	return l.Access.MayWrite(ctx, account, d)
}
