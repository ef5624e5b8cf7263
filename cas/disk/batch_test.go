package disk

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"gavel/cas"
	"gavel/internal/store/smallblobs"
	"gavel/internal/testkit/longtest"
)

// PutAll stores what Put would, and refuses what Put would, however many blobs there are, of whatever
// sizes, with and without an engine.
func TestPutAllIsPutOfEach(t *testing.T) {
	longtest.Slow(t)
	sizes := []int{0, 1, 10, 100, 700, 700, 5000, smallblobs.MaxBytes, smallblobs.MaxBytes + 1, chunkBytes + 1}
	r := rand.New(rand.NewPCG(1, 2))
	for name, open := range map[string]func() (*Store, error){
		"durable": func() (*Store, error) { return Open(t.TempDir(), Options{}) },
		"cache":   func() (*Store, error) { return Open(t.TempDir(), Options{Cache: true}) },
		"engine":  func() (*Store, error) { return withEngine(t, Options{}), nil },
	} {
		for _, n := range []int{0, 1, 32 + 20} {
			s, err := open()
			if err != nil {
				t.Fatal(err)
			}
			blobs := make([]cas.Content, n)
			for i := range blobs {
				b := randomBytes(r.Uint64(), sizes[r.IntN(len(sizes))])
				blobs[i] = cas.Content{Digest: cas.Of(b), Data: b}
				switch r.IntN(12) {
				case 0: // other content
					blobs[i].Data = append([]byte("x"), b...)
				case 1:
					blobs[i].Digest.Size++
				case 2:
					blobs[i].Digest.Hash = "../../x"
				case 3: // the same once more
					blobs[i] = blobs[r.IntN(i+1)]
				}
			}
			errs := s.PutAll(t.Context(), blobs)
			if len(errs) != n {
				t.Fatalf("%s: %d errors for %d blobs", name, len(errs), n)
			}
			for i, b := range blobs {
				good := cas.Of(b.Data) == b.Digest
				if good != (errs[i] == nil) || !good && b.Digest.Validate() == nil && !errors.Is(errs[i], cas.ErrDigestMismatch) {
					t.Errorf("%s: blob %v of %d bytes: %v", name, b.Digest, len(b.Data), errs[i])
				}
				if !good {
					continue
				}
				if got, err := get(s, b.Digest, t); err != nil || !bytes.Equal(got, b.Data) {
					t.Errorf("%s: reading %v: %v", name, b.Digest, err)
				}
			}
			if left, _ := os.ReadDir(s.staging.dir); len(left) != 1 && s.rows == nil || len(left) != 0 && s.rows != nil {
				t.Errorf("%s: left behind: %v", name, left)
			}
			if stored, _ := filepath.Glob(filepath.Join(s.dir, "blobs/*/*")); len(stored) > n {
				t.Errorf("%s: %d files for %d blobs", name, len(stored), n)
			}
			if err := s.Close(); err != nil {
				t.Error(err)
			}
		}
	}
}
