//go:build linux

package visibility

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"gavel/cas"
	"gavel/cas/disk"
	"gavel/internal/base/deferredsync"
	"gavel/internal/store/kv"
	"gavel/internal/testkit/kvtest"
)

func numbered(from, n int) (ds []cas.Digest) {
	for i := range n {
		ds = append(ds, cas.Of([]byte(strconv.Itoa(from+i))))
	}
	return ds
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func readable(t *testing.T, a *Accounts, account [32]byte, ds []cas.Digest) []cas.Digest {
	t.Helper()
	closed, err := a.Unreadable(t.Context(), account, ds)
	check(t, err)
	return Without(ds, closed)
}

func TestGrantsAreHiddenAndThenRemoved(t *testing.T) {
	a, all := NewAccounts(kvtest.Open(t)), numbered(0, 1000)
	check(t, a.Grant(t.Context(), alice, all))
	unneeded := func(_ [32]byte, d cas.Digest) bool { return d != all[0] }
	past, future := time.Now().Add(-time.Hour), time.Now().Add(time.Hour)
	for _, c := range []struct {
		Expiry
		shown, readable int
	}{
		{Expiry{unneeded, past, past}, len(all), len(all)},
		{Expiry{unneeded, past, future}, 1, len(all)},
		{Expiry{unneeded, future, future}, 1, 1},
	} {
		shown := 0
		check(t, a.Sweep(t.Context(), c.Expiry))
		check(t, a.Each(t.Context(), func([32]byte, cas.Digest) error { shown++; return nil }))
		if n := len(readable(t, a, alice, all)); shown != c.shown || n != c.readable {
			t.Errorf("%d grants are shown and %d count, want %d and %d", shown, n, c.shown, c.readable)
		}
	}
}

func TestUnreadableKeepsTheOrder(t *testing.T) {
	a, all := NewAccounts(kvtest.Open(t)), numbered(0, 30)
	check(t, a.Grant(t.Context(), alice, all[10:20]))
	check(t, a.Grant(t.Context(), bob, all))
	if closed, err := a.Unreadable(t.Context(), alice, all); err != nil || !slices.Equal(closed, slices.Concat(all[:10], all[20:])) {
		t.Errorf("got %v, %v, want the first and the last ten", closed, err)
	}
	if _, err := a.Unreadable(t.Context(), alice, []cas.Digest{{}}); err == nil {
		t.Error("a malformed digest is accepted")
	}
}

func TestSizeOfKnowsOnlyTheAccountsBlobs(t *testing.T) {
	a, d := NewAccounts(kvtest.Open(t)), cas.Of(make([]byte, 300))
	check(t, a.Grant(t.Context(), alice, []cas.Digest{d}))
	for account, want := range map[[32]byte]int64{alice: d.Size, bob: 0} {
		if size, found, err := a.SizeOf(account, d.Hash); size != want || found != (want > 0) || err != nil {
			t.Errorf("the size is %d, want %d: %v, %v", size, want, found, err)
		}
	}
}

// unsynced is a record whose sync fails.
type unsynced struct {
	Access
	waits func()
}

func (u unsynced) Grant(ctx context.Context, _ [32]byte, _ []cas.Digest) error {
	return deferredsync.Do(ctx, func() error { u.waits(); return syscall.EIO })
}

// An upload waits for its grant after the blob's sync, which covers the grant, and fails with it.
func TestAnUploadWaitsForItsGrantLast(t *testing.T) {
	db := kvtest.Open(t)
	store, err := disk.OpenIn(db, kv.Blobs, t.TempDir(), disk.Options{})
	check(t, err)
	defer store.Close()
	ds, stored := numbered(0, 2), 0
	v := NewView(store, unsynced{NewAccounts(db), func() {
		if store.Has(ds[stored]) {
			stored++
		}
	}}, alice)
	one := v.Put(t.Context(), ds[0], strings.NewReader("0"))
	many := v.PutAll(t.Context(), []cas.Content{{Digest: ds[1], Data: []byte("1")}})
	if !errors.Is(one, syscall.EIO) || !errors.Is(many[0], syscall.EIO) || stored != 2 {
		t.Errorf("%v, %v; %d blobs were stored before the wait, want 2", one, many, stored)
	}
}
