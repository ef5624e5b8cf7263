package inputcache

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"gavel/cas/tree"
)

// Files in a cached tree have the modification times that make needs, also if another process laid
// the tree out. A directory is as new as its newest entry.
func TestFilesKeepTheirOwnTimes(t *testing.T) {
	src, r := t.TempDir(), newRemote(t)
	offsets := map[string]int64{"main.c": 2, "lib/new.c": 1, "lib/old.o": 0, "out/deep/app": -1, "out/notes": -1, "both/app": -1, "both/in": 0}
	for path := range offsets {
		at := filepath.Join(src, path)
		if err := errors.Join(os.MkdirAll(filepath.Dir(at), 0o755), os.WriteFile(at, []byte(path), 0o644)); err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(os.Mkdir(filepath.Join(src, "empty"), 0o755), os.Symlink("main.c", filepath.Join(src, "link"))); err != nil {
		t.Fatal(err)
	}
	root, _, err := tree.Upload(t.Context(), r, src, tree.Options{OffsetSeconds: func(path string) int64 { return offsets[path] }})
	if err != nil {
		t.Fatal(err)
	}
	want := map[string]int64{
		".": 2, "lib": 1, "out": -1, "out/deep": -1, "both": 0, "empty": 0, "link": 0,
		"main.c": 2, "lib/new.c": 1, "lib/old.o": 0, "out/deep/app": -1, "out/notes": -1, "both/app": -1, "both/in": 0,
	}
	dir := t.TempDir()
	for range 2 { // materialised, then found
		c := openCache(t, dir, Config{})
		out, err := c.Materialise(t.Context(), root, r, own)
		if err != nil {
			t.Fatal(err)
		}
		got := map[string]int64{}
		err = filepath.WalkDir(out.Dir, func(path string, e fs.DirEntry, err error) error {
			if err != nil {
				return err
			}
			info, err := e.Info()
			if err != nil {
				return err
			}
			below, err := filepath.Rel(out.Dir, path)
			got[below] = info.ModTime().Unix() - epoch
			return err
		})
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("offsets %v, %v\nwant    %v", got, err, want)
		}
		out.Release()
		if err := c.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
