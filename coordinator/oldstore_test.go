package coordinator

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"gavel/cas"
	"gavel/cas/disk"
	"gavel/internal/base/dataformat"
	"gavel/internal/base/retry"
	"gavel/internal/store/kv"
	"gavel/internal/store/oldstore"
)

// The third coordinator is upgraded last, and its earlier release stores a blob after the others have moved.
func TestTheSharedStoreGoesWhenAllHaveMoved(t *testing.T) {
	c := newCluster(t, 3)
	dir := c.configs[0].Store
	c.own(dir)
	store := func(content string) cas.Digest {
		d := cas.Of([]byte(content))
		for _, name := range []string{"blobs/blobs/" + d.Hash[:2] + "/" + d.Hash, "logs/" + content} {
			check(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755))
			check(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o644))
		}
		return d
	}
	early := store("early")
	c.start(0)
	c.start(1)
	await := func(what string, holds func() bool) {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		for !holds() {
			if !retry.Pause(ctx, 10*time.Millisecond) {
				t.Fatal(what)
			}
		}
	}
	for i := range 2 {
		await("the log is not taken over", func() bool { return exists(filepath.Join(c.configs[i].StoreDir(), "logs/early")) })
	}
	late := store("late")
	c.start(2)
	await("the old files stay", func() bool { return !oldstore.Present(dir) })
	for i := range c.configs {
		c.stops[i]()
		own := c.configs[i].StoreDir()
		db, err := kv.Open(dataformat.Engine(own), kv.Options{})
		check(t, err)
		blobs, err := disk.OpenIn(db, kv.Blobs, dataformat.Files(own, "blobs"), disk.Options{})
		check(t, err)
		if !blobs.Has(early) || !blobs.Has(late) || !exists(filepath.Join(own, "logs/late")) {
			t.Errorf("%s lacks a part of the old store", own)
		}
		check(t, blobs.Close())
		check(t, db.Close())
	}
}

func TestAStoreStaysWhereItIs(t *testing.T) {
	for _, x := range []struct {
		mirror    bool
		has, want string
	}{
		{false, "blobs", "coordinators/a"}, {true, "blobs", ""},
		{true, "coordinators/a", "coordinators/a"}, {false, "engine", ""},
	} {
		c := Config{Name: "a", Store: t.TempDir(), Mirror: x.mirror}
		check(t, os.MkdirAll(filepath.Join(c.Store, x.has), 0o755))
		if got := c.StoreDir(); got != filepath.Join(c.Store, x.want) {
			t.Errorf("%+v: the store is in %s", x, got)
		}
	}
}
