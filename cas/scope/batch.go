package scope

import (
	"context"
	"encoding/hex"
	"io/fs"
	"strings"
	"time"

	"gavel/cas"
	"gavel/cas/catalog"
	"gavel/cas/disk"
)

// ManyAccess is an Access that decides about many blobs faster in one call than one by one.
type ManyAccess interface {
	Access
	// Unreadable returns the digests in ds that account may not read.
	Unreadable(ctx context.Context, account [32]byte, ds []cas.Digest) ([]cas.Digest, error)
}

// unreadable is Unreadable of any Access.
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

// Unreadable implements ManyAccess, with the answers of MayRead. The exception is an input of one assignment
// that is also an output to upload for another: it counts as unreadable until the account has uploaded it.
// Otherwise the worker would be told that the store has the blob, and its delivery would lack it.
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

// Each calls visit for every grant that is not about to expire, until visit fails. A grant that was made
// again may come twice.
func (a *Accounts) Each(ctx context.Context, visit func(account [32]byte, d cas.Digest) error) error {
	show := func(account [32]byte, d cas.Digest, made time.Time) error {
		if a.hidden(account, d, made) {
			return nil
		}
		return visit(account, d)
	}
	if err := a.walk(ctx, show); err != nil {
		return err
	}
	return a.lists.each(ctx, func(account [32]byte, c *catalog.Catalog) error {
		for _, g := range c.All() {
			if err := show(account, g.Digest(), g.Time()); err != nil {
				return err
			}
		}
		return nil
	})
}

// walk calls visit for every grant that has a file.
func (a *Accounts) walk(ctx context.Context, visit func(account [32]byte, d cas.Digest, made time.Time) error) error {
	return disk.Walk(ctx, a.dir, func(parent string, info fs.FileInfo) error {
		account, _ := hex.DecodeString(parent)
		d, err := cas.ParseDigest(strings.Replace(info.Name(), "-", "/", 1))
		if err != nil || len(account) != 32 {
			return nil // the file is no grant
		}
		return visit([32]byte(account), d, info.ModTime())
	})
}
