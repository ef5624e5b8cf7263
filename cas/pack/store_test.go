package pack

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"gavel/cas"
	"gavel/cas/catalog"
)

type failer interface {
	Helper()
	Fatal(...any)
}

func check(t failer, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// openStore opens a store as one more process would.
func openStore(t *testing.T, dir string) *Store {
	t.Helper()
	s, err := OpenStore(dir, StoreOptions{RecordUse: time.Hour, Log: slog.New(slog.DiscardHandler)})
	check(t, err)
	t.Cleanup(func() { check(t, s.Close()) })
	return s
}

func add(t failer, s *Store, blobs ...cas.Content) {
	t.Helper()
	if taken, err := s.Add(blobs); !taken || err != nil {
		t.Fatal("the blobs were not taken: ", err)
	}
}

func blobs(n, size int) (all []cas.Content) {
	r := rand.New(rand.NewPCG(1, 2))
	for range n {
		all = append(all, blob(r, size))
	}
	return all
}

// packed returns the names of a store's packs, and all their bytes.
func packed(t failer, dir string) (names []string, content []byte) {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(dir, "*"+packSuffix))
	check(t, err)
	for _, name := range names {
		b, err := os.ReadFile(name)
		check(t, err)
		content = append(content, b...)
	}
	return names, content
}

func nothing(string) bool { return false }

// Two processes add, use and sweep blobs. Both see what a map of last uses has, and after a sweep the
// packs have each of these blobs once, and nothing else.
func TestStoreIsAMapOfUses(t *testing.T) {
	parent, runs, all := t.TempDir(), 0, blobs(6, 20)
	rapid.Check(t, func(rt *rapid.T) {
		runs++
		dir := filepath.Join(parent, strconv.Itoa(runs))
		check(rt, os.Mkdir(dir, 0o755))
		stores := []*Store{openStore(t, dir), openStore(t, dir)}
		defer func() { check(rt, errors.Join(stores[0].Close(), stores[1].Close())) }()
		day := map[cas.Digest]int{} // of the last use, counted from today
		at := func(day int) time.Time { return time.Now().Add(time.Duration(day) * 24 * time.Hour) }
		store := func(t *rapid.T) *Store { return stores[rapid.IntRange(0, 1).Draw(t, "process")] }
		some := rapid.SampledFrom(all)
		rt.Repeat(map[string]func(*rapid.T){
			"add": func(t *rapid.T) {
				batch := rapid.SliceOfN(some, 1, 4).Draw(t, "batch")
				add(t, store(t), batch...)
				for _, b := range batch {
					day[b.Digest] = 0
				}
			},
			"use": func(t *rapid.T) {
				d, when := some.Draw(t, "blob").Digest, rapid.IntRange(0, 3).Draw(t, "day")
				missing, err := store(t).Missing([]cas.Digest{d}, at(when))
				last, there := day[d]
				if err != nil || there != (len(missing) == 0) {
					t.Fatalf("missing %v, %v; there: %v", missing, err, there)
				}
				if there {
					day[d] = max(last, when)
				}
			},
			"get": func(t *rapid.T) {
				s, b := store(t), some.Draw(t, "blob")
				_, there := day[b.Digest]
				has := s.Has(b.Digest)
				got, err := s.Get(b.Digest)
				if has != there || there && !bytes.Equal(got, b.Data) || !there && !errors.Is(err, cas.ErrNotFound) {
					t.Fatalf("has %v, got %x, %v; there: %v", has, got, err, there)
				}
			},
			"sweep": func(t *rapid.T) {
				first, kept := rapid.IntRange(0, 3).Draw(t, "first day"), some.Draw(t, "kept").Digest
				had := len(day)
				for d, last := range day {
					if last < first && d != kept {
						delete(day, d)
					}
				}
				n, size, err := store(t).Sweep(context.Background(), at(first).Add(-12*time.Hour), func(hash string) bool { return hash == kept.Hash })
				if _, content := packed(t, dir); err != nil || n != had-len(day) || size != 20*int64(n) || len(content) != 20*len(day) {
					t.Fatalf("swept %d of %d blobs, %d bytes, %v; %d bytes are left for %d blobs", n, had, size, err, len(content), len(day))
				}
			},
		})
	})
}

func TestReadingIsAUse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, all := openStore(t, t.TempDir()), blobs(3, 20)
		add(t, s, all...)
		time.Sleep(2 * time.Hour)
		_, err := openStore(t, s.dir).Get(all[0].Digest)
		check(t, err)
		_, _, err = s.Sweep(t.Context(), time.Time{}, func(hash string) bool { return hash == all[1].Digest.Hash })
		check(t, err)
		n, _, err := s.Sweep(t.Context(), time.Now().Add(-time.Hour), nothing)
		if err != nil || n != 1 || s.Has(all[2].Digest) {
			t.Errorf("swept %d blobs, %v; want the one that was neither read nor kept", n, err)
		}
	})
}

// A process whose copy of the catalog is old finds a blob that another one has moved.
func TestABlobIsFoundAfterItsPackHasGone(t *testing.T) {
	dir, all := t.TempDir(), blobs(2, 20)
	reader, sweeper := openStore(t, dir), openStore(t, dir)
	add(t, reader, all...)
	_, _, err := sweeper.Sweep(t.Context(), time.Now().Add(time.Hour), func(hash string) bool { return hash == all[1].Digest.Hash })
	check(t, err)
	if got, err := reader.Get(all[1].Digest); !bytes.Equal(got, all[1].Data) {
		t.Errorf("read %x, %v", got, err)
	}
}

func TestADamagedBlobIsMissingUntilItIsAddedAgain(t *testing.T) {
	for name, damage := range map[string]func(path string, content []byte) error{
		"a flipped bit": func(path string, b []byte) error { b[len(b)-1] ^= 1; return os.WriteFile(path, b, 0o644) },
		"a short pack":  func(path string, b []byte) error { return os.Truncate(path, int64(len(b)-1)) },
		"no pack":       func(path string, _ []byte) error { return os.Remove(path) },
	} {
		dir, all := t.TempDir(), blobs(2, 20)
		s, other := openStore(t, dir), openStore(t, dir)
		add(t, s, all...)
		names, content := packed(t, dir)
		check(t, damage(names[0], content))
		if _, err := s.Get(all[1].Digest); !errors.Is(err, cas.ErrNotFound) || other.Has(all[1].Digest) {
			t.Errorf("%s: %v; others have it: %v", name, err, other.Has(all[1].Digest))
		}
		if _, err := s.Get(all[0].Digest); err != nil && name != "no pack" {
			t.Errorf("%s: the blob beside it: %v", name, err)
		}
		add(t, other, all[1])
		if got, err := s.Get(all[1].Digest); !bytes.Equal(got, all[1].Data) {
			t.Errorf("%s: added again, it is %x, %v", name, got, err)
		}
	}
}

// A client learns in one call all that it must upload again, without a read.
func TestTheBlobsOfALostPackAreMissing(t *testing.T) {
	for left, lose := range []func(path string) error{os.Remove, func(path string) error { return os.Truncate(path, 39) }} {
		dir, all := t.TempDir(), blobs(3, 20)
		s := openStore(t, dir)
		add(t, s, all...)
		names, _ := packed(t, dir)
		check(t, lose(names[0]))
		ds := []cas.Digest{all[0].Digest, all[1].Digest, all[2].Digest}
		if missing, err := s.Missing(ds, time.Now()); err != nil || !slices.Equal(missing, ds[left:]) || s.Has(ds[2]) {
			t.Errorf("missing %v, %v; want all but %d", missing, err, left)
		}
	}
}

// A sweep leaves a pack that the catalog does not name yet, and removes one whose writer has given up.
func TestOnlyAbandonedPacksAreRemoved(t *testing.T) {
	dir, all := t.TempDir(), blobs(1, 20)
	s, other := openStore(t, dir), openStore(t, dir)
	check(t, s.write(all, func([]catalog.Change) []catalog.Change {
		if sizes, err := other.settled(); err != nil || len(sizes) > 0 {
			t.Errorf("while its writer is at work, the pack counts as settled: %v, %v", sizes, err)
		}
		return nil
	}))
	before, _ := packed(t, dir)
	_, _, err := other.Sweep(t.Context(), time.Time{}, nothing)
	if after, _ := packed(t, dir); err != nil || len(before) != 1 || len(after) != 0 {
		t.Errorf("packs %v, and after a sweep %v, %v", before, after, err)
	}
}

// Each CI job uploads the same tree again, also to a store that is never swept.
func TestBlobsThatComeAgainGiveTheirSpaceBack(t *testing.T) {
	dir, all := t.TempDir(), blobs(64, MaxBlobBytes)
	s := openStore(t, dir)
	s.replaced.Store(tidyBytes - 2*64*MaxBlobBytes)
	for i, want := range []int{1, 2, 1} {
		add(t, s, all...)
		s.tidying.Lock()
		names, _ := packed(t, dir)
		s.tidying.Unlock()
		if len(names) != want {
			t.Errorf("%d packs after upload %d, want %d", len(names), i+1, want)
		}
	}
}

func TestAStoreWithoutADirectoryTakesNothing(t *testing.T) {
	dir, all := filepath.Join(t.TempDir(), "packs"), blobs(1, 20)
	s := openStore(t, dir)
	taken, err := s.Add(all)
	_, _, sweeping := s.Sweep(t.Context(), time.Now(), nothing)
	if _, made := os.Stat(dir); taken || err != nil || sweeping != nil || made == nil {
		t.Errorf("taken: %v, %v; a sweep: %v; the directory: %v", taken, err, sweeping, made)
	}
	check(t, os.Mkdir(dir, 0o755))
	add(t, s, all...)
}

// While two processes sweep and copy packs, others read and add what must stay.
func TestSweepsLoseNoBlobThatIsKept(t *testing.T) {
	dir, all := t.TempDir(), blobs(8, 20)
	kept := map[string]bool{}
	for _, b := range all[:4] {
		kept[b.Digest.Hash] = true
	}
	add(t, openStore(t, dir), all...)
	var processes sync.WaitGroup
	for p := range 4 {
		s := openStore(t, dir)
		processes.Go(func() {
			for i := range 30 {
				_, err := s.Add(all[i%4+p%2*3:][:2])
				if err == nil && p < 2 {
					_, _, err = s.Sweep(t.Context(), time.Now().Add(time.Hour), func(hash string) bool { return kept[hash] })
				}
				for _, b := range all[:4] {
					_, failed := s.Get(b.Digest)
					err = errors.Join(err, failed)
				}
				if err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	processes.Wait()
}
