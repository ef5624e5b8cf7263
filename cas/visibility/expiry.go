//go:build linux

package visibility

import (
	"context"
	"time"

	"gavel/cas"
	"gavel/internal/store/rows"
)

// Expiry says which grants are no longer needed. A grant is an account's permission to read one blob. Each CI job has
// its own account, so without expiry every job would leave one grant for each file of its inputs.
type Expiry struct {
	// Unneeded reports whether the account's permission to read the blob d may be removed once it is old enough.
	Unneeded func(account [32]byte, d cas.Digest) bool
	// Remove and Hide are cut-off times for read permissions that Expiry.Unneeded reports. Such a permission is deleted if
	// it was given earlier than Remove. Accounts.Each omits it if it was given earlier than Hide, which is the later of the
	// two times.
	//
	// Without Hide, a coordinator that has deleted a permission would copy it back from a coordinator that has not swept
	// yet.
	Remove, Hide time.Time
}

// Sweep removes the grants that have expired.
func (a *Accounts) Sweep(ctx context.Context, e Expiry) error {
	a.expiry.Store(&e)
	return a.grants.Sweep(ctx, e.Remove, func(r rows.Row) bool {
		account, d, ok := rows.GrantOf(r.Key)
		return !ok || e.Unneeded(account, d)
	})
}

// SweepLost removes the read permissions for blobs that are gone, if they were given earlier than the time `before`.
// From then on, Accounts.Each omits all permissions for missing blobs, so that coordinators do not copy them from each
// other. The callback `has` reports whether a blob exists, and must not count as a use of the blob.
func (a *Accounts) SweepLost(ctx context.Context, before time.Time, has func(cas.Digest) bool) error {
	a.has.Store(&has)
	return a.grants.Sweep(ctx, before, func(r rows.Row) bool {
		_, d, ok := rows.GrantOf(r.Key)
		return ok && !has(d)
	})
}

// Each calls `visit` for every recorded permission of an account to read a blob, until `visit` fails. It skips the
// permissions that are about to expire (see Expiry.Hide). After a call of SweepLost, it also skips those whose blobs
// are gone.
func (a *Accounts) Each(ctx context.Context, visit func(account [32]byte, d cas.Digest) error) error {
	e, has := a.expiry.Load(), a.has.Load()
	return a.grants.Scan(ctx, nil, func(r rows.Row) error {
		account, d, ok := rows.GrantOf(r.Key)
		if !ok || e != nil && r.Time.Before(e.Hide) && e.Unneeded(account, d) || has != nil && !(*has)(d) {
			return nil
		}
		return visit(account, d)
	})
}
