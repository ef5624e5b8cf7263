package disk

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"gavel/cas"
	"gavel/internal/store/kv"
	"gavel/internal/store/smallblobs"
)

func content(seed, size int) cas.Content {
	b := randomBytes(uint64(seed), size)
	return cas.Content{Digest: cas.Of(b), Data: b}
}

func putContent(t *testing.T, s *Store, b cas.Content) {
	t.Helper()
	must(t, s.Put(t.Context(), b.Digest, bytes.NewReader(b.Data)))
}

// The model knows of each blob how many days from now its last use is.
func TestAStoreWithAnEngineIsAMapOfUses(t *testing.T) {
	var blobs []cas.Content
	for i, size := range []int{1, 2, 100, 100, 5000, smallblobs.MaxBytes, smallblobs.MaxBytes + 1, chunkBytes + 1} {
		blobs = append(blobs, content(i, size))
	}
	ctx, start := t.Context(), time.Now()
	day := func(n int) time.Time { return start.Add(time.Duration(n) * 24 * time.Hour) }
	for seed := range uint64(2) {
		r, s, want := rand.New(rand.NewPCG(seed, 0)), withEngine(t, Options{RecordUse: time.Hour}), map[cas.Digest]int{}
		for step := range 150 {
			b, other, n := blobs[r.IntN(len(blobs))], blobs[r.IntN(len(blobs))], r.IntN(4)
			d, before := b.Digest, day(n).Add(-12*time.Hour)
			last, there := want[d]
			var ok bool
			var err error
			switch r.IntN(10) {
			case 0, 1:
				err, ok, want[d] = s.Put(ctx, d, bytes.NewReader(b.Data)), true, 0
			case 2:
				err, ok, want[d], want[other.Digest] = errors.Join(s.PutAll(ctx, []cas.Content{b, other})...), true, 0, 0
			case 3:
				got, reading := get(s, d, t)
				ok = there && bytes.Equal(got, b.Data) || !there && errors.Is(reading, cas.ErrNotFound)
			case 4:
				var missing []cas.Digest
				wrong := cas.Digest{Hash: d.Hash, Size: d.Size + 1}
				missing, err = s.Missing(ctx, []cas.Digest{cas.Empty, wrong, d, d})
				size, found, _ := s.SizeOf(d.Hash)
				ok = s.Has(d) == there && found == there && (size == d.Size) == there && missing[0] == wrong && (len(missing) == 1) == there
			case 5, 6:
				ok, err = s.UsedAt(d, day(n))
				if there {
					want[d] = max(last, n)
				}
				ok = ok == there
			case 7:
				var gone []cas.Digest
				gone, err = s.Evict(ctx, []cas.Digest{d, d}, before)
				ok = len(gone) == 0
				if there && last < n {
					ok = slices.Equal(gone, []cas.Digest{d})
					delete(want, d)
				}
			case 8:
				had, swept := len(want), 0
				swept, _, err = s.Sweep(ctx, before, func(hash string) bool { return hash == d.Hash })
				maps.DeleteFunc(want, func(of cas.Digest, last int) bool { return of != d && last < n })
				ok = swept == had-len(want)
			case 9:
				var size int64
				_, size, err = s.Collect(ctx, func(hash string, _ fs.FileInfo) bool { return hash == d.Hash }, false)
				ok = (size == d.Size) == there
				delete(want, d)
			}
			got := map[cas.Digest]int{}
			must(t, s.Each(ctx, func(d cas.Digest, used time.Time) error {
				got[d] = int(used.Add(12*time.Hour).Sub(start) / (24 * time.Hour))
				return nil
			}))
			if err != nil || !ok || !maps.Equal(got, want) {
				t.Fatalf("seed %d, step %d: right answer %v, %v; the store has %v, want %v", seed, step, ok, err, got, want)
			}
		}
	}
}

func TestABlobThatWasCalledPresentIsNotEvicted(t *testing.T) {
	s, b := withEngine(t, Options{RecordUse: time.Nanosecond}), content(1, 10)
	ds := []cas.Digest{b.Digest}
	for range 50 {
		putContent(t, s, b)
		before := time.Now()
		var evicting sync.WaitGroup
		evicting.Go(func() { _, _ = s.Evict(t.Context(), ds, before) })
		missing, err := s.Missing(t.Context(), ds)
		evicting.Wait()
		if err != nil || s.Has(b.Digest) != (len(missing) == 0) {
			t.Fatalf("missing %v (%v), but has it: %v", missing, err, s.Has(b.Digest))
		}
	}
}

func TestADamagedRowLeavesTheStore(t *testing.T) {
	db, err := kv.Open(t.TempDir(), kv.Options{})
	must(t, err)
	defer db.Close()
	s, err := OpenIn(db, kv.Blobs, t.TempDir(), Options{})
	must(t, err)
	read, changed, lost, good := content(1, 10), content(2, 10), content(3, 10), content(4, 10)
	must(t, errors.Join(s.PutAll(t.Context(), []cas.Content{read, changed, lost, good})...))
	key := func(b cas.Content) []byte { sum := b.Digest.Sum(); return sum[:] }
	var damage kv.Batch
	damage.Set(kv.Blobs+1, key(read), good.Data)
	damage.Set(kv.Blobs+1, key(changed), good.Data)
	damage.Delete(kv.Blobs+1, key(lost))
	must(t, db.Write(&damage))
	if _, err := get(s, read.Digest, t); !errors.Is(err, cas.ErrNotFound) || s.Has(read.Digest) {
		t.Errorf("reading a damaged blob: %v", err)
	}
	named := map[cas.Digest]bool{}
	must(t, s.Scrub(t.Context(), func(int64) bool { return true }, func(d cas.Digest) { named[d] = !s.Has(d) }))
	if len(named) != 2 || !named[changed.Digest] || !named[lost.Digest] || !s.Has(good.Digest) {
		t.Errorf("the scrub has removed %v", named)
	}
}

func TestStoresShareALargeBlobUntilAllEvictIt(t *testing.T) {
	one, other := withEngine(t, Options{}), withEngine(t, Options{})
	small, large, absent := content(1, 10), content(2, smallblobs.MaxBytes+1), content(3, smallblobs.MaxBytes+1)
	putContent(t, one, small)
	putContent(t, one, large)
	for _, d := range []cas.Digest{small.Digest, large.Digest, large.Digest, absent.Digest} {
		if linked, err := other.LinkFrom(t.Context(), one.dir, d); err != nil || linked != (d == large.Digest) || other.Has(d) != linked {
			t.Errorf("%s: linked %v, %v", d, linked, err)
		}
	}
	a, _ := os.Stat(one.path(large.Digest))
	b, _ := os.Stat(other.path(large.Digest))
	if left, _ := os.ReadDir(other.staging.dir); !os.SameFile(a, b) || len(left) > 0 {
		t.Errorf("the blob has two files, or these are left: %v", left)
	}
	for _, before := range []time.Duration{-time.Hour, time.Hour} {
		must(t, EvictLinks(t.Context(), other.dir, []cas.Digest{large.Digest}, time.Now().Add(before)))
		if other.Has(large.Digest) != (before < 0) || !one.Has(large.Digest) {
			t.Errorf("the wrong links are left after evicting what is unused since %v", before)
		}
	}
}

// linkless is a file system on another disk than that of all other stores.
type linkless struct{ osFiles }

func (linkless) Link(_, _ string) error { return errors.ErrUnsupported }

func TestABlobThatCannotBeLinkedIsCopiedWithItsLastUse(t *testing.T) {
	one, other, b, used := withEngine(t, Options{}), withEngine(t, Options{}), content(1, smallblobs.MaxBytes+1), time.Unix(1e9, 0)
	other.files = linkless{}
	putContent(t, one, b)
	must(t, os.Chtimes(one.path(b.Digest), used, used))
	linked, err := other.LinkFrom(t.Context(), one.dir, b.Digest)
	if info, absent := os.Stat(other.path(b.Digest)); !linked || errors.Join(err, absent) != nil || !info.ModTime().Equal(used) {
		t.Errorf("linked %v, %v, %v", linked, err, info)
	}
}

type gateFunc func([]cas.Digest) (func(), error)

func (g gateFunc) Admit(_ context.Context, ds []cas.Digest) (func(), error) { return g(ds) }

func TestEveryWayInPassesTheGateOnce(t *testing.T) {
	blobs := []cas.Content{content(1, 10), content(2, 10), content(3, smallblobs.MaxBytes+1), content(4, smallblobs.MaxBytes+1)}
	from := withEngine(t, Options{})
	putContent(t, from, blobs[3])
	for _, refusal := range []error{nil, errors.New("no room")} {
		passed := 0
		s := withEngine(t, Options{Gate: gateFunc(func(ds []cas.Digest) (func(), error) { return func() { passed += len(ds) }, refusal })})
		_, linking := s.LinkFrom(t.Context(), from.dir, blobs[3].Digest)
		errs := slices.Concat([]error{s.Put(t.Context(), blobs[0].Digest, bytes.NewReader(blobs[0].Data))}, s.PutAll(t.Context(), blobs[1:3]), []error{linking})
		for i, b := range blobs {
			if !errors.Is(errs[i], refusal) || s.Has(b.Digest) != (refusal == nil) {
				t.Errorf("blob %d: %v, want %v", i, errs[i], refusal)
			}
		}
		if files, _ := filepath.Glob(s.dir + "/blobs/*/*"); refusal == nil && (passed != len(blobs) || len(files) != 2) {
			t.Errorf("%d blobs have passed, and %d are files", passed, len(files))
		}
	}
}

func TestAUseInTheFutureIsSetBack(t *testing.T) {
	s := withEngine(t, Options{RecordUse: time.Hour})
	for _, b := range []cas.Content{content(1, 100), content(2, smallblobs.MaxBytes+1)} {
		putContent(t, s, b)
		_, err := s.UsedAt(b.Digest, time.Now().AddDate(1, 0, 0))
		must(t, err)
		must(t, s.SetBack(b.Digest))
		if gone, err := s.Evict(t.Context(), []cas.Digest{b.Digest}, time.Now().Add(time.Minute)); len(gone) != 1 {
			t.Errorf("the blob of %d bytes stays (%v)", b.Digest.Size, err)
		}
	}
}
