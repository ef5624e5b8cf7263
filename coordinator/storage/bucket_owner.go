package storage

import (
	"context"
	"io"

	"gavel/cas"
	"gavel/internal/store/kv"
	"gavel/internal/store/rows"
)

// admitted is a bucket that takes no blob until the farm may use the prefix.
type admitted struct {
	Bucket
	owner *Prefix
}

func (a admitted) Put(ctx context.Context, d cas.Digest, r io.Reader) error {
	if err := a.owner.Admit(ctx); err != nil {
		return err
	}
	return a.Bucket.Put(ctx, d, r)
}

// IsOwner reads the prefix's mark, and reports whether it names this farm and no other.
func (s *BucketStore) IsOwner(ctx context.Context) bool {
	owner, err := s.Owner.Check(ctx)
	return err == nil && (owner.Ownership == Sole || owner.Ownership == Unconfirmed)
}

// removable returns a function that reports whether the farm may remove an expired blob. It returns nil if the farm may
// remove none.
func (s *BucketStore) removable(ctx context.Context, o Ownership) (func(hash string) bool, error) {
	switch o {
	case Sole:
		return func(string) bool { return true }, nil
	case Unconfirmed:
		granted, err := s.grantedBlobs(ctx)
		return func(hash string) bool { return granted[[32]byte(key(hash))] }, err
	}
	return nil, nil
}

// grantedBlobs returns the blobs that an account of this farm may read, because it has uploaded or built them.
func (s *BucketStore) grantedBlobs(ctx context.Context) (map[[32]byte]bool, error) {
	granted := map[[32]byte]bool{}
	err := rows.New(s.DB, kv.Grants).Scan(ctx, nil, func(r rows.Row) error {
		if _, d, ok := rows.GrantOf(r.Key); ok {
			granted[d.Sum()] = true
		}
		return nil
	})
	return granted, err
}
