package pack

import (
	"bytes"
	"errors"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"gavel/cas"
	"gavel/internal/store/oldstore/oldcatalog"
)

func check(t *testing.T, err error) {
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

func add(t *testing.T, s *Store, blobs ...cas.Content) {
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

func nothing(string) bool { return false }

func TestReadingIsAUse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, all := openStore(t, t.TempDir()), blobs(3, 20)
		add(t, s, all...)
		time.Sleep(2 * time.Hour)
		_, err := openStore(t, s.dir).Get(all[0].Digest)
		check(t, err)
		_, _, err = s.Sweep(t.Context(), time.Time{}, func(hash string) bool { return hash == all[1].Digest.Hash })
		check(t, err)
		n, size, err := s.Sweep(t.Context(), time.Now().Add(-time.Hour), nothing)
		if err != nil || n != 1 || size != 20 || s.Has(all[2].Digest) {
			t.Errorf("swept %d blobs, %v; want the one that was neither read nor kept", n, err)
		}
	})
}

// The first process of this release takes the packs over, with their last uses, and leaves out a damaged blob.
func TestThePacksOfAReleaseComeOver(t *testing.T) {
	dir, all, used := t.TempDir(), blobs(3, 20), time.Unix(1e9, 0)
	check(t, os.WriteFile(filepath.Join(dir, "00000000000000ab.pack"), slices.Concat(all[0].Data, all[1].Data, make([]byte, 20)), 0o644))
	old := oldcatalog.New(filepath.Join(dir, "catalog"))
	check(t, errors.Join(old.Commit(func() (changes []oldcatalog.Change) {
		for i, b := range all {
			changes = append(changes, oldcatalog.Change{Key: oldcatalog.KeyOf(b.Digest), Entry: oldcatalog.Entry{Nanos: used.UnixNano(), Pack: 0xab, Offset: uint32(20 * i)}})
		}
		return changes
	}), old.Close()))
	check(t, openStore(t, dir).Close())
	if left, err := os.ReadDir(dir); err != nil || len(left) != 1 {
		t.Errorf("the directory has %v, %v; want only the engine", left, err)
	}
	s := openStore(t, dir)
	if got, err := s.Get(all[0].Digest); !bytes.Equal(got, all[0].Data) || s.Has(all[2].Digest) {
		t.Errorf("read %x, %v; it has the damaged blob: %v", got, err, s.Has(all[2].Digest))
	}
	for before, want := range []int{0, 1} {
		if n, _, err := s.Sweep(t.Context(), used.Add(time.Duration(before)), nothing); err != nil || n != want {
			t.Errorf("a sweep %d ns after the last use has removed %d blobs, %v", before, n, err)
		}
	}
}

// A sweep removes no blob that is used or added while it runs.
func TestASweepMayUseTheStore(t *testing.T) {
	dir, all, tomorrow := t.TempDir(), blobs(2, 20), time.Now().Add(24*time.Hour)
	s, other := openStore(t, dir), openStore(t, dir)
	add(t, s, all[0])
	n, _, err := s.Sweep(t.Context(), tomorrow, func(string) bool {
		add(t, other, all[1])
		_, err := other.Missing([]cas.Digest{all[0].Digest}, tomorrow)
		check(t, err)
		return false
	})
	if err != nil || n != 0 {
		t.Errorf("swept %d blobs, %v", n, err)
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

// While two processes sweep, others read and add what must stay.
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
			for i := range 6 {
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
