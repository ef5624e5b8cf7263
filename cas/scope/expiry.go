package scope

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"gavel/cas"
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
