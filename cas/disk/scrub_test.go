package disk

import (
	"errors"
	"maps"
	"os"
	"testing"
	"time"

	"gavel/cas"
)

func TestScrubSetsDamagedBlobsAsideAndUsesNone(t *testing.T) {
	s := withEngine(t, Options{RecordUse: time.Hour})
	blobs := []cas.Content{content(0, 2*scrubPartBytes+5), content(1, 2*scrubPartBytes+5), content(2, 100)}
	must(t, errors.Join(s.PutAll(t.Context(), blobs)...))
	want, path := map[cas.Digest]bool{blobs[0].Digest: true}, s.path(blobs[0].Digest)
	blobs[0].Data[len(blobs[0].Data)-1] ^= 1
	must(t, errors.Join(os.Chmod(path, 0o644), os.WriteFile(path, blobs[0].Data, 0o644)))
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
