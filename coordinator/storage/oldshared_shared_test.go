package storage

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"gavel/cas"
	"gavel/cas/disk"
	"gavel/cas/visibility"
	"gavel/internal/store/oldstore/oldblobs"
	"gavel/internal/store/oldstore/oldcatalog"
	"gavel/internal/testkit/kvtest"
	"gavel/internal/testkit/mirrortest"
)

func checkShared(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func writeShared(t *testing.T, dir, name, content string) {
	t.Helper()
	path := filepath.Join(dir, name)
	checkShared(t, os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(content), 0o644))
}

// One coordinator of three is upgraded. The others know only the shared directory.
func TestBothReleasesSeeEveryUpload(t *testing.T) {
	old, own, account := t.TempDir(), t.TempDir(), [32]byte{1}
	blobFile := func(d cas.Digest) string { return "blobs/blobs/" + d.Hash[:2] + "/" + d.Hash }
	grantFile := func(d cas.Digest) string { return fmt.Sprintf("accounts/%x/%s-%d", account, d.Hash, d.Size) }
	var batch []cas.Content
	var places []oldcatalog.Change
	pack := ""
	for i := range 40 {
		data := fmt.Append(nil, "packed ", i)
		batch = append(batch, cas.Content{Digest: cas.Of(data), Data: data})
		places = append(places, oldcatalog.Change{Key: oldcatalog.KeyOf(cas.Of(data)), Entry: oldcatalog.Entry{Nanos: 1, Offset: uint32(len(pack))}})
		pack += string(data)
	}
	writeShared(t, old, "packs/blobs/0000000000000000.pack", pack)
	catalog := oldcatalog.New(filepath.Join(old, "packs/blobs/catalog"))
	checkShared(t, catalog.Commit(func() []oldcatalog.Change { return places }), catalog.Close())

	synctest.Test(t, func(t *testing.T) {
		ctx, nodes, packs := t.Context(), mirrortest.New(t, 3), oldblobs.OpenPacks(filepath.Join(old, oldblobs.PacksDir))
		defer packs.Close()
		mirrortest.Unmirrored(nodes[1:]...)
		here, err := disk.Open(own, disk.Options{Cache: true})
		checkShared(t, err)
		defer here.Close()
		view := visibility.NewView(nodes[0].Blobs("blobs", here, 0, nil), nodes[0].Grants(visibility.NewAccounts(kvtest.Open(t))), account)
		nodes[0].Share(Stores(old, packs))

		for _, content := range []string{"new", strings.Repeat("new ", 200_000)} {
			d := cas.Of([]byte(content))
			checkShared(t, view.Put(ctx, d, strings.NewReader(content)))
			got, err := os.ReadFile(filepath.Join(old, blobFile(d)))
			if _, ungranted := os.Stat(filepath.Join(old, grantFile(d))); string(got) != content || ungranted != nil {
				t.Errorf("the earlier release cannot read an upload of %d bytes: %v, %v", d.Size, err, ungranted)
			}
		}

		plain, foreign, damaged := cas.Of([]byte("plain")), cas.Of([]byte("foreign")), cas.Of([]byte("right"))
		for d, content := range map[cas.Digest]string{plain: "plain", foreign: "foreign", damaged: "wrong"} {
			writeShared(t, old, blobFile(d), content)
		}
		for _, d := range []cas.Digest{plain, damaged, batch[7].Digest} {
			writeShared(t, old, grantFile(d), "")
		}
		_, err = cas.ReadAll(ctx, view, plain)
		checkShared(t, err)
		if missing, err := view.Missing(ctx, []cas.Digest{plain, foreign, damaged, batch[7].Digest}); err != nil || !slices.Equal(missing, []cas.Digest{foreign, damaged}) {
			t.Errorf("of the earlier release's uploads %v are missing (%v)", missing, err)
		}
		checkShared(t, nodes[0].CopyAll(ctx))
		if names := nodes[0].Unmirrored(); len(names) != 2 {
			t.Errorf("only %v may still use the directory", names)
		}

		nodes[0].Share(nil)
		if err := view.Put(ctx, foreign, strings.NewReader("foreign")); !cas.StoreFailed(err) {
			t.Errorf("without the directory one node is a majority: %v", err)
		}
	})
}

func TestLinkFilesKeepsWhatTheStoreHasChanged(t *testing.T) {
	old, own := t.TempDir(), t.TempDir()
	for _, name := range []string{"logs/a/b", "images/names/kept.json", "images/names/moved.json", "images/names/removed.json"} {
		writeShared(t, old, name, "old")
	}
	writeShared(t, own, "images/names/moved.json", "new")
	writeShared(t, own, "images/revisions/names/removed.json", "{}")
	checkShared(t, LinkFiles(old, own), LinkFiles(old, own), RemoveShared(old))
	for name, want := range map[string]string{"logs/a/b": "old", "images/names/kept.json": "old", "images/names/moved.json": "new", "images/names/removed.json": ""} {
		if got, _ := os.ReadFile(filepath.Join(own, name)); string(got) != want {
			t.Errorf("%s has %q, want %q", name, got, want)
		}
	}
	if left, err := os.ReadDir(old); len(left) > 0 || err != nil {
		t.Errorf("the old store still has %v (%v)", left, err)
	}
}
