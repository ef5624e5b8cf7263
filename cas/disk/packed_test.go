package disk

import (
	"bytes"
	"errors"
	"log/slog"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"gavel/cas"
	"gavel/cas/pack"
)

// Every way of looking at a store shows a blob that is in a pack, as it shows one in a file.
func TestPackedBlobsAreBlobsOfTheStore(t *testing.T) {
	for name, c := range map[string]struct {
		blobs, files int
		dir          string
	}{
		"a large batch":    {packedFrom, 1, t.TempDir()},
		"a small batch":    {packedFrom - 2, packedFrom - 1, t.TempDir()},
		"no place to pack": {packedFrom, packedFrom + 1, filepath.Join(t.TempDir(), "absent")},
	} {
		packs, err := pack.OpenStore(c.dir, pack.StoreOptions{RecordUse: time.Hour, Log: slog.Default()})
		must(t, err)
		defer packs.Close()
		s := newStore(t, Options{RecordUse: time.Hour, Packs: packs})
		large := randomBytes(0, pack.MaxBlobBytes+1)
		blobs := []cas.Content{{Digest: cas.Of(large), Data: large}}
		for i := range c.blobs {
			b := randomBytes(uint64(i), 100)
			blobs = append(blobs, cas.Content{Digest: cas.Of(b), Data: b})
		}
		lie := cas.Content{Digest: cas.Of([]byte("true")), Data: []byte("lies")}
		errs := s.PutAll(t.Context(), append(slices.Clone(blobs), lie))
		must(t, errors.Join(errs[:len(blobs)]...))
		if !errors.Is(errs[len(blobs)], cas.ErrDigestMismatch) || s.Has(lie.Digest) {
			t.Errorf("%s: a blob with another content: %v", name, errs[len(blobs)])
		}
		if files, _ := filepath.Glob(filepath.Join(s.dir, "blobs", "*", "*")); len(files) != c.files {
			t.Errorf("%s: %d files, want %d", name, len(files), c.files)
		}
		present := func(d cas.Digest) bool {
			missing, err := s.Missing(t.Context(), []cas.Digest{d})
			must(t, err)
			return len(missing) == 0
		}
		listed := map[cas.Digest]bool{}
		must(t, s.Each(t.Context(), func(d cas.Digest, _ time.Time) error { listed[d] = true; return nil }))
		for _, b := range blobs {
			got, err := get(s, b.Digest, t)
			if !bytes.Equal(got, b.Data) || !s.Has(b.Digest) || !present(b.Digest) || !listed[b.Digest] {
				t.Errorf("%s: blob %s is not there in every way: %v", name, b.Digest, err)
			}
		}
		tomorrow := time.Now().Add(24 * time.Hour)
		if ok, err := s.UsedAt(blobs[1].Digest, tomorrow); !ok || err != nil {
			t.Errorf("%s: recording a use: %v, %v", name, ok, err)
		}
		n, _, err := s.Sweep(t.Context(), tomorrow.Add(-time.Hour), func(string) bool { return false })
		if err != nil || n != len(blobs)-1 || !s.Has(blobs[1].Digest) || present(blobs[2].Digest) {
			t.Errorf("%s: swept %d of %d blobs, %v; want all but the one that is used", name, n, len(blobs), err)
		}
	}
}
