package mirror_test

import (
	"testing"
	"testing/synctest"
	"time"

	"gavel/cas"
	"gavel/coordinator/mirror"
	"gavel/internal/testkit/mirrortest"
)

func TestAnEvictedBlobComesBackOnlyForAReader(t *testing.T) {
	play(t, 2, func(t *testing.T, nodes []*mirrortest.Node, stores []store) {
		evicted, lost := put(t, stores[0].blobs, "evicted"), put(t, stores[0].blobs, "lost")
		_, err := stores[0].here.Evict(t.Context(), []cas.Digest{evicted, lost}, time.Now().Add(time.Hour))
		check(t, err)
		nodes[0].Wanted = func(string) func(mirror.Stamp) bool {
			return func(of mirror.Stamp) bool { return of.Key != evicted.String() }
		}
		go nodes[0].Run(t.Context())
		synctest.Wait()
		if copies(stores, evicted) != 1 || copies(stores, lost) != 2 {
			t.Errorf("the evicted blob has %d copies, and the lost one %d", copies(stores, evicted), copies(stores, lost))
		}
		check(t, read(t, stores[0].blobs, evicted))
	})
}
