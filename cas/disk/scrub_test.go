package disk

import (
	"bytes"
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"testing"
	"time"

	"gavel/cas"
	"gavel/cas/pack"
)

func TestScrubSetsDamagedBlobsAsideAndUsesNone(t *testing.T) {
	packed := t.TempDir()
	packs, err := pack.OpenStore(packed, pack.StoreOptions{RecordUse: time.Hour, Log: slog.Default()})
	must(t, err)
	defer packs.Close()
	s := newStore(t, Options{RecordUse: time.Hour, Packs: packs})
	var blobs []cas.Content
	for i := range together + 2 {
		size := 100
		if i < 2 {
			size = 2*scrubPartBytes + togetherBytes
		}
		b := randomBytes(uint64(i), size)
		blobs = append(blobs, cas.Content{Digest: cas.Of(b), Data: b})
	}
	must(t, errors.Join(s.PutAll(t.Context(), blobs)...))
	want := make(map[cas.Digest]bool)
	for dir, blob := range map[string]cas.Content{s.dir: blobs[0], packed: blobs[5]} {
		want[blob.Digest] = true
		must(t, filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
			raw, _ := os.ReadFile(path)
			if at := bytes.Index(raw, blob.Data); at >= 0 {
				raw[at+len(blob.Data)-1] ^= 1
				return errors.Join(os.Chmod(path, 0o644), os.WriteFile(path, raw, 0o644))
			}
			return err
		}))
	}
	old := time.Now().Add(-48 * time.Hour).Truncate(time.Second)
	must(t, os.Chtimes(s.path(blobs[1].Digest), old, old))

	found := make(map[cas.Digest]bool)
	must(t, s.Scrub(t.Context(), func(int64) bool { return true }, func(d cas.Digest) { found[d] = true }))
	if !maps.Equal(found, want) {
		t.Errorf("it finds %v, want %v", found, want)
	}
	if info, err := os.Stat(s.path(blobs[1].Digest)); err != nil || !info.ModTime().Equal(old) {
		t.Errorf("the scrub counts as a use: %v", err)
	}
	for _, b := range blobs {
		if s.Has(b.Digest) == want[b.Digest] {
			t.Errorf("the store has %s: %v", b.Digest, want[b.Digest])
		}
	}
}
