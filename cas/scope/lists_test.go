package scope

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"gavel/cas"
)

func numbered(from, n int) (ds []cas.Digest) {
	for i := range n {
		ds = append(ds, cas.Of([]byte(strconv.Itoa(from+i))))
	}
	return ds
}

// Grants are the same to every process, whether they are listed or have files, and expire alike.
func TestListedGrants(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, listed := range []bool{true, false} {
		ctx, dir, lists := t.Context(), t.TempDir(), t.TempDir()
		if !listed {
			check(os.Remove(lists))
		}
		open := func() *Accounts {
			a, err := OpenListed(dir, lists, nil)
			check(err)
			return a
		}
		owner, stranger := [32]byte{1}, [32]byte{2}
		many, few, none := numbered(0, minListedGrants), numbered(100, 2), numbered(200, 2)
		all := slices.Concat(many, few, none)
		one, asksOne, asksMany := open(), open(), open()
		closed := func(a *Accounts, account [32]byte) []cas.Digest {
			ds, err := a.Unreadable(ctx, account, all)
			check(err)
			return ds
		}
		closed(asksOne, owner) // they have looked before
		closed(asksMany, owner)
		check(one.Grant(ctx, owner, many))
		check(one.Grant(ctx, owner, few))
		if files, _ := filepath.Glob(filepath.Join(dir, "*", "*")); listed != (len(files) == len(few)) {
			t.Errorf("listed %v: %d files", listed, len(files))
		}
		for _, d := range all {
			if ok, err := asksOne.MayRead(ctx, owner, d); err != nil || ok == slices.Contains(none, d) {
				t.Errorf("listed %v: may read %s: %v, %v", listed, d, ok, err)
			}
		}
		if !slices.Equal(closed(asksMany, owner), none) || !slices.Equal(closed(asksMany, stranger), all) {
			t.Errorf("listed %v: the owner may not read %v, a stranger %v", listed, closed(asksMany, owner), closed(asksMany, stranger))
		}

		count := func() (n int) {
			check(one.Each(ctx, func([32]byte, cas.Digest) error { n++; return nil }))
			return n
		}
		unneeded := func(_ [32]byte, d cas.Digest) bool { return d != many[0] }
		past, future := time.Now().Add(-time.Hour), time.Now().Add(time.Hour)
		for _, c := range []struct {
			Expiry
			shown, readable int
		}{
			{Expiry{unneeded, past, past}, len(many) + len(few), len(many) + len(few)},
			{Expiry{unneeded, past, future}, 1, len(many) + len(few)},
			{Expiry{unneeded, future, future}, 1, 1},
		} {
			check(one.Sweep(ctx, c.Expiry))
			if shown, readable := count(), len(all)-len(closed(open(), owner)); shown != c.shown || readable != c.readable {
				t.Errorf("listed %v: %d grants are shown and %d count, want %d and %d", listed, shown, readable, c.shown, c.readable)
			}
		}
	}
}

// Accounts without a list do not push one out of the memory, and one that has left it is read again.
func TestListsInMemory(t *testing.T) {
	a, err := OpenListed(t.TempDir(), t.TempDir(), nil)
	if err != nil {
		t.Fatal(err)
	}
	ds, owner := numbered(0, minListedGrants), [32]byte{}
	if err := a.Grant(t.Context(), owner, ds); err != nil {
		t.Fatal(err)
	}
	for n := 1; n < 2*maxOpenLists; n++ {
		a.lists.of([32]byte{byte(n), byte(n >> 8)})
	}
	if _, held := a.lists.open[owner]; !held || len(a.lists.open) != maxOpenLists {
		t.Errorf("%d lists are held, the one with grants: %v", len(a.lists.open), held)
	}
	delete(a.lists.open, owner)
	if ok, err := a.MayRead(t.Context(), owner, ds[0]); !ok {
		t.Errorf("the grant is lost: %v", err)
	}
}
