//go:build linux

package scope

import (
	"context"
	"encoding/hex"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"gavel/cas"
	"gavel/cas/catalog"
	"gavel/cas/disk"
)

// Expiry says which grants are no longer needed. Each CI job is an account, so grants would otherwise
// grow by a whole input tree for each job.
type Expiry struct {
	// Unneeded reports whether a grant may go once it is old.
	Unneeded func(account [32]byte, d cas.Digest) bool
	// Unneeded grants that were made before Remove are removed. Each no longer lists those made before
	// Hide, a later time. Otherwise coordinators that sweep at different times would copy them from each
	// other for ever.
	Remove, Hide time.Time
}

// Sweep removes the grants that have expired.
func (a *Accounts) Sweep(ctx context.Context, e Expiry) error {
	a.expiry.Store(&e)
	expired := func(account [32]byte, d cas.Digest, made time.Time) bool {
		return made.Before(e.Remove) && e.Unneeded(account, d)
	}
	err := a.walk(ctx, func(account [32]byte, d cas.Digest, made time.Time) error {
		if !expired(account, d, made) {
			return nil
		}
		if err := os.Remove(filepath.Join(a.account(account), marker(d))); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		a.known.forget(account, d)
		return nil
	})
	return errors.Join(err, a.lists.sweep(ctx, expired))
}

func (a *Accounts) hidden(account [32]byte, d cas.Digest, made time.Time) bool {
	e := a.expiry.Load()
	return e != nil && made.Before(e.Hide) && e.Unneeded(account, d)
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
