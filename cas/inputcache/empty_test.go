package inputcache

import (
	"os"
	"strings"
	"testing"
)

func TestEmptyLeavesOnlyTreesInUse(t *testing.T) {
	ctx, r, c := t.Context(), newRemote(t), openCache(t, t.TempDir(), Config{})
	use := func(files map[string]string) *Checkout {
		t.Helper()
		o, err := c.Materialise(ctx, r.upload(t, files), r, own)
		if err != nil {
			t.Fatal(err)
		}
		return o
	}
	held, released := use(map[string]string{"small": "y"}), use(map[string]string{"large": strings.Repeat("x", 1<<20)})
	defer held.Release()
	released.Release()
	if err := c.Empty(ctx); err != nil {
		t.Fatal(err)
	}
	_, gone := os.Stat(released.Dir)
	if _, err := os.Stat(held.Dir + "/small"); err != nil || gone == nil || c.Bytes() >= 1<<20 {
		t.Errorf("the tree in use: %v; the other: %v; %d bytes", err, gone, c.Bytes())
	}
	before := r.fetched.Load()
	use(map[string]string{"large": strings.Repeat("x", 1<<20)}).Release()
	if r.fetched.Load() == before {
		t.Error("the blobs have stayed")
	}
}
