package mirror_test

import (
	"errors"
	"os"
	"testing"
	"time"

	"gavel/cas"
	"gavel/internal/testkit/mirrortest"
)

func beside(stores []store) {
	for _, s := range stores {
		s.blobs.Beside(func(name string) string { return stores[name[len(name)-1]-'0'].dir })
	}
}

func TestTheDiskHoldsALargeBlobOnce(t *testing.T) {
	play(t, 3, func(t *testing.T, nodes []*mirrortest.Node, stores []store) {
		beside(stores)
		for _, content := range []string{large[:100_000], large} {
			nodes[2].Stopped.Store(true)
			d := put(t, stores[0].blobs, content)
			nodes[2].Stopped.Store(false)
			check(t, read(t, stores[2].blobs, d))
			first, err := os.Stat(stores[0].file(d))
			check(t, err)
			for i, s := range stores {
				if own, err := os.Stat(s.file(d)); err != nil || !os.SameFile(first, own) {
					t.Errorf("node %d has no link to the blob of %d bytes (%v)", i, d.Size, err)
				}
			}
		}
	})
}

// All copies are one file. If the nodes linked it back and forth, no client would upload it again.
func TestADamagedLinkedBlobIsMissing(t *testing.T) {
	play(t, 3, func(t *testing.T, _ []*mirrortest.Node, stores []store) {
		beside(stores)
		d := put(t, stores[0].blobs, large)
		check(t, errors.Join(os.Chmod(stores[0].file(d), 0o644), os.WriteFile(stores[0].file(d), make([]byte, d.Size), 0o644)))
		if err := read(t, stores[0].blobs, d); err == nil {
			t.Fatal("the damaged blob was served")
		}
		if missing, err := stores[0].blobs.Missing(t.Context(), []cas.Digest{d}); err != nil || len(missing) != 1 {
			t.Errorf("missing are %v, %v", missing, err)
		}
		put(t, stores[0].blobs, large)
		for _, s := range stores {
			check(t, read(t, s.here, d))
		}
	})
}

func TestPeersAreAskedOnceInAFewSeconds(t *testing.T) {
	play(t, 2, func(t *testing.T, nodes []*mirrortest.Node, stores []store) {
		d := put(t, stores[0].as(1), "x")
		asks := func(when string, want bool) {
			t.Helper()
			before := nodes[1].Calls.Load()
			missing, err := stores[0].as(1).Missing(t.Context(), []cas.Digest{d})
			if got := nodes[1].Calls.Load() > before; got != want || err != nil || len(missing) > 0 {
				t.Errorf("%s: the peer is asked: %v; missing are %v, %v", when, got, missing, err)
			}
		}
		asks("after the upload", false)
		time.Sleep(5 * time.Second)
		asks("later", true)
		asks("once more", false)
		check(t, os.Remove(stores[0].file(d)))
		asks("without an own copy", true)
		mirrortest.Stand(t, nodes, candidate, member)
		asks("after a change of members", true)
	})
}
