package mirror_test

import (
	"context"
	"io"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"gavel/cas"
	"gavel/coordinator/mirror"
	"gavel/internal/testkit/mirrortest"
)

// unused returns how long ago a node has recorded the last use of a blob.
func (s store) unused(t *testing.T, d cas.Digest) time.Duration {
	t.Helper()
	info, err := os.Stat(s.file(d))
	check(t, err)
	return time.Since(info.ModTime()).Round(time.Hour)
}

// A join leased every blob at every coordinator, so a full cache refused builds.
func TestCopiesAreNoUses(t *testing.T) {
	play(t, 2, func(t *testing.T, nodes []*mirrortest.Node, stores []store) {
		const age = 2 * time.Hour
		small, big := put(t, stores[0].here, "small"), put(t, stores[0].here, large)
		time.Sleep(age)
		indexed, err := stores[1].blobs.Open(cas.Routine(t.Context(), cas.LastUses{small.String(): time.Now().Add(-2 * age)}), small)
		check(t, err)
		_, err = io.Copy(io.Discard, indexed)
		check(t, err)
		check(t, nodes[1].CopyAll(t.Context()))
		check(t, nodes[0].CopyAll(t.Context()))
		for i, s := range stores {
			if s.unused(t, small) != age || s.unused(t, big) != age {
				t.Errorf("at node %d the blobs were used %v and %v ago", i, s.unused(t, small), s.unused(t, big))
			}
		}
	})
}

func TestAComparisonCopiesWhatIsChosenAndOldEvidence(t *testing.T) {
	play(t, 2, func(t *testing.T, nodes []*mirrortest.Node, stores []store) {
		evidence := put(t, stores[0].here, "evidence")
		nodes[1].Retain = func(string) time.Duration { return time.Hour }
		time.Sleep(2 * time.Hour)
		chosen, other := put(t, stores[0].here, "chosen"), put(t, stores[0].here, "other")
		_, err := stores[0].here.Missing(t.Context(), []cas.Digest{chosen, other}) // files get the true time
		check(t, err)
		listed := 0
		nodes[1].Evidence = func(_, key string) bool { return key == evidence.String() }
		nodes[1].Choose = map[string]func(context.Context, func(func(mirror.Stamp))) func(mirror.Stamp) bool{
			"blobs": func(_ context.Context, lacking func(func(mirror.Stamp))) func(mirror.Stamp) bool {
				lacking(func(mirror.Stamp) { listed++ })
				return func(of mirror.Stamp) bool { return of.Key == chosen.String() }
			},
		}
		go nodes[1].Run(t.Context())
		synctest.Wait()
		if listed != 2 || copies(stores, evidence) != 2 || copies(stores, chosen) != 2 || copies(stores, other) != 1 {
			t.Errorf("%d were lacking; copies: %d of evidence, %d chosen, %d others", listed, copies(stores, evidence), copies(stores, chosen), copies(stores, other))
		}
	})
}

// A download renewed the lease at one coordinator only. The others evicted the blob, and it left with that one.
func TestABlobThatIsReadOutlastsItsCoordinator(t *testing.T) {
	play(t, 2, func(t *testing.T, _ []*mirrortest.Node, stores []store) {
		go stores[0].blobs.ShareUses(func() time.Duration { return time.Hour })(t.Context())
		stays, evicted := put(t, stores[0].blobs, "stays"), put(t, stores[0].blobs, large)
		time.Sleep(2 * time.Hour)
		_, err := stores[1].here.Evict(t.Context(), []cas.Digest{evicted}, time.Now())
		check(t, err)
		check(t, read(t, stores[0].blobs, stays))
		check(t, read(t, stores[0].blobs, evicted))
		time.Sleep(time.Second)
		synctest.Wait()
		if stores[1].unused(t, stays) > 0 || !stores[1].here.Has(evicted) {
			t.Errorf("the peer has a use of %v ago, and the evicted blob has %d copies", stores[1].unused(t, stays), copies(stores, evicted))
		}
	})
}

// The scrub mended a leased blob. The copy was dated 1970, and was evicted first.
func TestAMendedBlobIsNotTheOldest(t *testing.T) {
	play(t, 2, func(t *testing.T, _ []*mirrortest.Node, stores []store) {
		for _, content := range []string{"small", large} {
			d := put(t, stores[0].here, content)
			r, err := stores[1].blobs.Open(cas.Routine(t.Context(), nil), d)
			check(t, err)
			check(t, r.Close())
			if age := stores[1].unused(t, d); age > 0 {
				t.Errorf("the copy of %d bytes was used %v ago", d.Size, age)
			}
		}
	})
}
