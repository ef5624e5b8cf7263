package coordinator

import (
	"os"
	"path/filepath"
	"testing"
)

// An earlier release may still use a store that it began, and would not see what is in packs.
func TestOnlyNewStoresGetPacksUnasked(t *testing.T) {
	for _, c := range []struct {
		has   []string
		packs bool
	}{{nil, true}, {[]string{"blobs"}, false}, {[]string{"blobs", packsDir}, true}} {
		dir := t.TempDir()
		for _, name := range c.has {
			if err := os.Mkdir(filepath.Join(dir, name), 0o755); err != nil {
				t.Fatal(err)
			}
		}
		if err := preparePacks(dir); err != nil {
			t.Fatal(err)
		}
		for _, name := range []string{packedBlobs, packedGrants} {
			if _, err := os.Stat(filepath.Join(dir, name)); (err == nil) != c.packs {
				t.Errorf("a store with %v: %s: %v", c.has, name, err)
			}
		}
	}
}
