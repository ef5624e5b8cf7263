//go:build linux

package tree

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"gavel/cas"
)

// dates returns a function that reads offsets from the files in dir, where a tree was written.
func dates(dir string) func(path string) int64 {
	return func(path string) int64 {
		info, err := os.Lstat(filepath.Join(dir, path))
		if err != nil {
			return 0
		}
		if offset := info.ModTime().Unix() - EpochSeconds; checkOffset(offset) == nil {
			return offset
		}
		return 0
	}
}

// Modification times survive every form of a tree. A tree without any is encoded as before the
// format had them.
func TestModificationTimesThatMatter(t *testing.T) {
	store, dir := newStore(t), t.TempDir()
	plant(t, dir, map[string]string{"main.c": "new", "sub/main.o": "old", "app": "older", "l": "→app"})
	plain, _, err := Upload(t.Context(), store, dir, Options{})
	if err != nil {
		t.Fatal(err)
	}
	offsets := map[string]int64{"main.c": 1, "app": MinOffsetSeconds, "l": 7}
	entries, err := Scan(t.Context(), dir, Options{OffsetSeconds: func(path string) int64 { return offsets[path] }})
	if err != nil {
		t.Fatal(err)
	}
	root, _, err := Upload(t.Context(), store, dir, Options{OffsetSeconds: func(path string) int64 { return offsets[path] }})
	if err != nil || root == plain {
		t.Fatalf("root %s, without times %s: %v", root, plain, err)
	}
	loaded, err := Load(t.Context(), store, root, Limits{})
	if err != nil {
		t.Fatal(err)
	}
	var walked []Entry
	if err := loaded.Walk(func(e Entry) error { walked = append(walked, e); return nil }); err != nil {
		t.Fatal(err)
	}
	sortEntries(walked)
	if !reflect.DeepEqual(walked, entries) {
		t.Errorf("loaded  %v\nscanned %v", walked, entries)
	}
	got := map[string]int64{}
	for _, e := range walked {
		if e.OffsetSeconds != 0 {
			got[e.Path] = e.OffsetSeconds
		}
	}
	if want := map[string]int64{"main.c": 1, "app": -1}; !reflect.DeepEqual(got, want) {
		t.Errorf("offsets %v, want %v", got, want)
	}
	copied := t.TempDir()
	if err := Download(t.Context(), store, walked, copied, Options{}); err != nil {
		t.Fatal(err)
	}
	if again, _, err := Upload(t.Context(), store, copied, Options{OffsetSeconds: dates(copied)}); err != nil || again != root {
		t.Errorf("downloaded and read back: %s, want %s: %v", again, root, err)
	}
	none := func(string) int64 { return 0 }
	if again, _, err := Upload(t.Context(), store, dir, Options{OffsetSeconds: none}); err != nil || again != plain {
		t.Errorf("where no time matters: %s, want %s: %v", again, plain, err)
	}
}

func TestOffsetsOutOfRange(t *testing.T) {
	file := func(offset int64) Entry {
		return Entry{Path: "f", Type: File, Digest: cas.Empty, OffsetSeconds: offset}
	}
	for _, offset := range []int64{MinOffsetSeconds - 1, MaxOffsetSeconds + 1} {
		if err := CheckEntries([]Entry{file(offset)}, Limits{}); err == nil || !strings.Contains(err.Error(), "modification time") {
			t.Errorf("offset %d: %v", offset, err)
		}
		if _, err := (&Directory{Files: []FileNode{{Component{"f"}, cas.Empty, false, offset}}}).Encode(); err == nil {
			t.Errorf("offset %d was encoded", offset)
		}
	}
	for _, offset := range []int64{MinOffsetSeconds, MaxOffsetSeconds} {
		if err := CheckEntries([]Entry{file(offset)}, Limits{}); err != nil {
			t.Errorf("offset %d: %v", offset, err)
		}
	}
	if err := CheckEntries([]Entry{{Path: "d", Type: Dir, OffsetSeconds: 1}}, Limits{}); err == nil {
		t.Error("a directory with a file's time")
	}
}
