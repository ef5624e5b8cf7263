package mirror

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/cas/visibility"
	"gavel/coordinator/quorumcall"
	"gavel/internal/base/deferredsync"
)

// Grants mirrors the records that say which blobs each account may read.
func (m *Mirror) Grants(here *visibility.Accounts) visibility.ManyAccess {
	m.grants = m.Add("grants", localGrants{here}, 0)
	return grants{here, m.grants}
}

// CarryGrants sends the grants of uploads in the calls of this store whenever `understood` returns true, so that an upload and its
// grant cost one call and one sync at each peer. Call it after Mirror.Grants, and before the first upload.
func (b *Blobs) CarryGrants(understood func() bool) {
	b.mirrored.mirror.carrier = func() *Store {
		if understood() {
			return b.mirrored
		}
		return nil
	}
}

type grants struct {
	*visibility.Accounts
	store *Store
}

// grantKey returns a function that maps a digest to the key of the account's grant for that blob: ACCOUNT/HASH/SIZE.
func grantKey(account [32]byte) func(cas.Digest) string {
	prefix := hex.EncodeToString(account[:]) + "/"
	return func(d cas.Digest) string { return prefix + d.String() }
}

func parseGrant(key string) ([32]byte, cas.Digest, error) {
	first, rest, _ := strings.Cut(key, "/")
	account, err := hex.DecodeString(first)
	if err != nil || len(account) != 32 {
		return [32]byte{}, cas.Digest{}, fmt.Errorf("%.80q is not a grant key", key)
	}
	d, err := cas.ParseDigest(rest)
	return [32]byte(account), d, err
}

func (g grants) MayRead(ctx context.Context, account [32]byte, d cas.Digest) (bool, error) {
	if ok, err := g.Accounts.MayRead(ctx, account, d); ok || err != nil {
		return ok, g.store.wrapLocalError(err)
	}
	closed, err := g.Unreadable(ctx, account, []cas.Digest{d})
	return err == nil && len(closed) == 0, err
}

func (g grants) Unreadable(ctx context.Context, account [32]byte, ds []cas.Digest) ([]cas.Digest, error) {
	return g.store.missing(ctx, ds, grantKey(account), func(ctx context.Context, ds []cas.Digest) ([]cas.Digest, error) {
		return g.Accounts.Unreadable(ctx, account, ds)
	})
}

func (g grants) Grant(ctx context.Context, account [32]byte, ds []cas.Digest) error {
	here, synced := deferredsync.Collect(ctx)
	if err := g.Accounts.Grant(here, account, ds); err != nil {
		return g.store.wrapLocalError(err)
	}
	var carrier *Store
	if len(cas.ArrivedIn(ctx)) > 0 { // a grant without an upload must not fail because the peers have no room for blobs
		carrier = g.store.mirror.carrier()
	}
	spread := g.enqueue(carrier, keysOf(ds, grantKey(account)))
	return deferredsync.Do(ctx, func() error { return spread(ctx, synced) })
}

// enqueue adds grants to the next calls to the peers. With a carrier, they wait in its calls for their upload. The
// returned function starts the calls, and calls `here` to sync this machine's copies. It returns nil when a majority
// has the grants.
func (g grants) enqueue(carrier *Store, keys []string) func(ctx context.Context, here func() error) error {
	via := cmp.Or(carrier, g.store)
	var calls []*cas.Merged[*gavelv1.MirrorItem, quorumcall.Roster]
	parts := slices.Collect(slices.Chunk(keys, maxKeys))
	if !g.store.mirror.roster().Alone() {
		for _, part := range parts {
			items := make([]*gavelv1.MirrorItem, len(part))
			for i, key := range part {
				items[i] = &gavelv1.MirrorItem{Key: key, Grant: carrier != nil}
			}
			calls = append(calls, via.enqueue(items))
		}
	}
	if carrier == nil {
		via.takes.Start()
	}
	return func(ctx context.Context, here func() error) error {
		for _, call := range calls {
			call.Start()
		}
		if err := here(); err != nil {
			return g.store.wrapLocalError(err)
		}
		for i, call := range calls {
			of, err := call.Wait(ctx)
			if err != nil {
				return err
			}
			g.store.confirmed.add(of.Changed, parts[i]...)
		}
		return nil
	}
}

// localGrants implements Local for this machine's grants, the records that say which account may read which blob. An
// item's key holds the whole grant, so the items have no content.
type localGrants struct{ accounts *visibility.Accounts }

func (l localGrants) Version(key string, _ time.Time) (uint64, error) {
	account, d, err := parseGrant(key)
	if err != nil {
		return 0, err
	}
	return present(l.accounts.MayRead(context.Background(), account, d))
}

func (l localGrants) Open(_ context.Context, key string, _ uint64) (io.ReadCloser, int64, error) {
	if version, err := l.Version(key, time.Time{}); err != nil {
		return nil, 0, err
	} else if version == 0 {
		return nil, 0, cas.ErrNotFound
	}
	return Bytes(nil)
}

func (l localGrants) Put(ctx context.Context, items []Item) error {
	of := map[[32]byte][]cas.Digest{}
	for _, item := range items {
		account, d, err := parseGrant(item.Key)
		if err != nil {
			return err
		}
		of[account] = append(of[account], d)
	}
	granting, synced := deferredsync.Collect(ctx)
	for account, ds := range of {
		if err := l.accounts.Grant(granting, account, ds); err != nil {
			return err
		}
	}
	return deferredsync.Do(ctx, synced)
}

func (l localGrants) List(ctx context.Context, visit func(Stamp) error) error {
	return l.accounts.Each(ctx, func(account [32]byte, d cas.Digest) error {
		return visit(Stamp{Key: grantKey(account)(d), Version: 1})
	})
}
