package inputcache

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"gavel/internal/store/du"
)

func use(t *testing.T, c *Cache, r *remote, files map[string]string) key {
	t.Helper()
	root := r.upload(t, files)
	out, err := c.Materialise(t.Context(), root, r, own)
	if err != nil {
		t.Fatal(err)
	}
	out.Release()
	return key{root, own}
}

// Earlier, each short action left its input tree until the cache was full.
func TestFewSmallTreesStay(t *testing.T) {
	r, c := newRemote(t), openCache(t, t.TempDir(), Config{})
	large := use(t, c, r, map[string]string{"f": strings.Repeat("x", smallTreeBytes)})
	for i := range smallTrees + 10 {
		use(t, c, r, map[string]string{"src/f": fmt.Sprint(i)})
	}
	if found, _ := filepath.Glob(filepath.Join(c.dir, treesName, "*")); len(found) != smallTrees+1 || c.trees[large] == nil {
		t.Errorf("%d trees stay, want the large one and %d small ones", len(found), smallTrees)
	}
	err := c.Close()
	if left, _ := filepath.Glob(filepath.Join(c.dir, "building", "*")); err != nil || len(left) > 0 {
		t.Errorf("evicted trees are left after Close: %v, %v", left, err)
	}
}

func TestTreesAndBlobsStayWithinTheirLimitsOfDisk(t *testing.T) {
	const limit = 2 << 20
	r, c := newRemote(t), openCache(t, t.TempDir(), Config{TreeBytes: limit, BlobBytes: limit})
	defer c.Close()
	for i := range 24 {
		files := map[string]string{"large": strings.Repeat(fmt.Sprintf("%4d", i), 25_000), "small": strings.Repeat(fmt.Sprintf("%4d", i), 10_000)}
		for n := range 20 {
			files[fmt.Sprint("d/", strings.Repeat("n", 240), n)] = "x"
		}
		use(t, c, r, files)
		trees, blobs := du.Bytes(filepath.Join(c.dir, treesName))-du.BlockBytes, du.Bytes(filepath.Join(c.dir, "blobs"))+du.Bytes(filepath.Join(c.dir, "packs"))
		if trees > c.Bytes() || c.Bytes() > limit || blobs > limit {
			t.Fatalf("after %d uses the trees take %d bytes and count as %d, and the blobs take %d", i+1, trees, c.Bytes(), blobs)
		}
	}
}
