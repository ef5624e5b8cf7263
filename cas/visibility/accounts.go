//go:build linux

package visibility

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"gavel/cas"
	"gavel/internal/base/deferredsync"
	"gavel/internal/store/kv"
	"gavel/internal/store/rows"
)

// Accounts durably records which blobs each account may read, because it uploaded them or was given access. Each such
// permission is called a grant, and is stored with the time at which it was last given. Any account may upload.
type Accounts struct {
	grants *rows.Table
	expiry atomic.Pointer[Expiry]                // of the last sweep
	has    atomic.Pointer[func(cas.Digest) bool] // of the last SweepLost
}

var _ ManyAccess = (*Accounts)(nil)

// NewAccounts returns an Accounts that is stored in a blob store's database engine.
func NewAccounts(db *kv.DB) *Accounts { return &Accounts{grants: rows.New(db, kv.Grants)} }

// MayRead implements Access.
func (a *Accounts) MayRead(_ context.Context, account [32]byte, d cas.Digest) (bool, error) {
	if err := d.Validate(); err != nil {
		return false, err
	}
	grant, err := a.grants.Get(rows.GrantKey(account, d))
	return grant != nil, err
}

// Unreadable implements ManyAccess.
func (a *Accounts) Unreadable(ctx context.Context, account [32]byte, ds []cas.Digest) ([]cas.Digest, error) {
	if err := errors.Join(ctx.Err(), validate(ds)); err != nil {
		return nil, err
	}
	keys := make([][]byte, len(ds))
	for i, d := range ds {
		keys[i] = rows.GrantKey(account, d)
	}
	granted, err := a.grants.Has(keys)
	if err != nil {
		return nil, err
	}
	var closed []cas.Digest
	for i, d := range ds {
		if !granted[i] {
			closed = append(closed, d)
		}
	}
	return closed, nil
}

// MayWrite implements Access.
func (a *Accounts) MayWrite(context.Context, [32]byte, cas.Digest) error { return nil }

// Grant implements Access: it allows the account to read the blobs ds. When it returns nil, these permissions are on
// disk. The exception is a call during an upload through a View. The permissions are then on disk only when the upload
// returns.
func (a *Accounts) Grant(ctx context.Context, account [32]byte, ds []cas.Digest) error {
	if err := errors.Join(ctx.Err(), validate(ds)); err != nil {
		return granting(err)
	}
	grants, now := make([]rows.Row, len(ds)), time.Now()
	for i, d := range ds {
		grants[i] = rows.Row{Key: rows.GrantKey(account, d), Time: now}
	}
	if err := a.grants.Put(grants...); err != nil {
		return granting(err)
	}
	return deferredsync.Do(ctx, func() error { return granting(a.grants.Sync()) })
}

func granting(err error) error {
	if err != nil {
		return fmt.Errorf("granting blobs: %w", err)
	}
	return nil
}

// SizeOf returns the size of the blob with the given hash, if an account may read the blob. It is for stores that
// cannot look up a blob by its hash alone.
func (a *Accounts) SizeOf(account [32]byte, hash string) (size int64, found bool, err error) {
	d, err := cas.NewDigest(hash, 1)
	if err != nil {
		return 0, false, err
	}
	sum := d.Sum()
	err = a.grants.Scan(context.Background(), slices.Concat(account[:], sum[:]), func(r rows.Row) error {
		if _, d, ok := rows.GrantOf(r.Key); ok {
			size, found = d.Size, true
		}
		return nil
	})
	return size, found, err
}
