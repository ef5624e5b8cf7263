package kv

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func open(t testing.TB, dir string, fs vfs.FS) *DB {
	t.Helper()
	db, err := Open(dir, Options{FS: fs})
	must(t, err)
	t.Cleanup(func() { must(t, db.Close()) })
	return db
}

func one(key string, value []byte) *Batch {
	var b Batch
	b.Set(Blobs, []byte(key), value)
	return &b
}

// noise returns bytes that depend only on a number, and do not compress.
func noise(seed, n int) []byte {
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{byte(seed), byte(seed >> 8)}).Read(b)
	return b
}

func name(i int) string { return fmt.Sprintf("%x", noise(i, 8)) }

// fillWith writes n rows of a size.
func fillWith(t testing.TB, db *DB, n, size int) {
	t.Helper()
	for i := range n {
		must(t, db.Note(one(name(i), noise(i, size))))
	}
	must(t, db.Sync())
}

func rowsOf(t testing.TB, db *DB) map[string][]byte {
	t.Helper()
	rows := map[string][]byte{}
	must(t, db.Scan(t.Context(), Blobs, nil, func(key, value []byte) error { rows[string(key)] = value; return nil }))
	return rows
}

func TestAnEngineIsAMapInOrder(t *testing.T) {
	for seed := range uint64(3) {
		r, dir, fs := rand.New(rand.NewPCG(seed, 0)), t.TempDir(), vfs.NewMem()
		db, want := open(t, dir, fs), map[string]string{}
		some := func() (Table, []byte) {
			key := make([]byte, r.IntN(4))
			for i := range key {
				key[i] = []byte{0, 1, 254, 255}[r.IntN(4)]
			}
			return []Table{1, 2, 255}[r.IntN(3)], key
		}
		for step := range 600 {
			table, key := some()
			switch r.IntN(40) {
			case 0:
				must(t, db.Close())
				db = open(t, dir, fs)
			case 1:
				must(t, db.Reclaim(t.Context()))
			case 2, 3, 4, 5, 6, 7:
				var got, keys []string
				must(t, db.Scan(t.Context(), table, key, func(k, v []byte) error { got = append(got, string(table.key(k))+"="+string(v)); return nil }))
				for _, k := range slices.Sorted(maps.Keys(want)) {
					if strings.HasPrefix(k, string(table.key(key))) {
						keys = append(keys, k+"="+want[k])
					}
				}
				if !slices.Equal(got, keys) {
					t.Fatalf("seed %d, step %d: Scan of %x gives %q, want %q", seed, step, table.key(key), got, keys)
				}
			case 8, 9, 10, 11, 12, 13:
				_, other := some()
				keys, all := [][]byte{key, other, key, nil}, map[int]string{}
				must(t, db.GetAll(table, keys, func(i int, v []byte) { all[i] = string(v) }))
				for i, k := range keys {
					v, ok, err := db.Get(table, k)
					w, there := want[string(table.key(k))]
					if a, found := all[i]; err != nil || ok != there || found != there || string(v) != w || a != w {
						t.Fatalf("seed %d, step %d: %x has %q and %q (%v), want %q", seed, step, table.key(k), v, a, err, w)
					}
				}
			default:
				var b Batch
				for range r.IntN(5) {
					table, key := some()
					if r.IntN(3) == 0 {
						b.Delete(table, key)
						delete(want, string(table.key(key)))
					} else {
						value := noise(step, r.IntN(3))
						b.Set(table, key, value)
						want[string(table.key(key))] = string(value)
					}
				}
				must(t, []func(*Batch) error{db.Write, db.Note}[r.IntN(2)](&b))
			}
		}
	}
}

func TestAScanOfManyPagesMayWrite(t *testing.T) {
	db, seen := open(t, t.TempDir(), vfs.NewMem()), 0
	fillWith(t, db, 2*pageRows+1, 1)
	must(t, db.Scan(t.Context(), Blobs, nil, func(key, _ []byte) error {
		var b Batch
		b.Delete(Blobs, key)
		seen++
		return db.Write(&b)
	}))
	if left := len(rowsOf(t, db)); seen != 2*pageRows+1 || left != 0 {
		t.Errorf("%d rows were seen, and %d are left", seen, left)
	}
}

func TestAnEngineHasOneOwner(t *testing.T) {
	dir := t.TempDir()
	db := open(t, dir, nil)
	if _, err := Open(dir, Options{}); !errors.Is(err, ErrOwned) {
		t.Errorf("a second Open: %v", err)
	}
	must(t, db.Close())
	if _, _, err := db.Get(Blobs, nil); !errors.Is(err, errClosed) || !errors.Is(db.Write(one("a", nil)), errClosed) {
		t.Errorf("after Close: %v", err)
	}
	open(t, dir, nil)
}

func TestNoWriteIsConfirmedWhileTheDirectoryIsGone(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "engine")
	db := open(t, dir, nil)
	must(t, os.Rename(dir, dir+".away"))
	if err := db.Write(one("a", nil)); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("without the directory: %v", err)
	}
	must(t, os.Rename(dir+".away", dir))
	must(t, db.Write(one("a", nil)))
}

func TestACopyHasAllRows(t *testing.T) {
	db, to := open(t, t.TempDir(), nil), filepath.Join(t.TempDir(), "copy")
	fillWith(t, db, 10, 10)
	must(t, db.Reclaim(t.Context()))
	must(t, db.Note(one("noted", nil)))
	must(t, db.CopyTo(to))
	if got := rowsOf(t, open(t, to, nil)); len(got) != 11 || !maps.EqualFunc(got, rowsOf(t, db), bytes.Equal) {
		t.Errorf("the copy has %d rows", len(got))
	}
}

func TestReclaimGivesRoomBack(t *testing.T) {
	const rows, size = 400, 50 << 10
	db := open(t, t.TempDir(), vfs.NewMem())
	fillWith(t, db, rows, size)
	must(t, db.Reclaim(t.Context()))
	for _, stay := range []int{rows / 2, 0} {
		var b Batch
		for i := stay; i < rows; i++ {
			b.Delete(Blobs, []byte(name(i)))
		}
		must(t, errors.Join(db.Note(&b), db.Reclaim(t.Context())))
		if got := db.Size(); got < int64(stay*size) || got > int64(stay*size+startBytes) {
			t.Errorf("%d rows of %d bytes take %d", stay, size, got)
		}
	}
}

func TestReclaimWaitsForAnEarlierRead(t *testing.T) {
	const rows, size = 40, 50 << 10
	for _, c := range []struct {
		read  time.Duration
		freed bool
	}{{deletionTimeout / 2, true}, {2 * deletionTimeout, false}} {
		synctest.Test(t, func(t *testing.T) {
			db := open(t, t.TempDir(), vfs.NewMem())
			fillWith(t, db, rows, size)
			must(t, db.Reclaim(t.Context()))
			read := make(chan error)
			go func() { read <- db.GetAll(Blobs, [][]byte{[]byte(name(0))}, func(int, []byte) { time.Sleep(c.read) }) }()
			synctest.Wait()
			var b Batch
			for i := range rows {
				b.Delete(Blobs, []byte(name(i)))
			}
			must(t, errors.Join(db.Note(&b), db.Reclaim(t.Context())))
			if got := db.Size(); (got <= startBytes) != c.freed {
				t.Errorf("beside a read of %v, no rows take %d bytes", c.read, got)
			}
			must(t, <-read)
		})
	}
}

// The simulator runs several farms in one process, each with a clock of its own.
func TestEnginesWorkWithSimulatedClocks(t *testing.T) {
	for range 2 {
		synctest.Test(t, func(t *testing.T) {
			fs := vfs.NewCrashableMem()
			db := open(t, t.TempDir(), fs)
			var writers sync.WaitGroup
			for i := range 100 {
				writers.Go(func() {
					if err := db.Write(one(name(i), noise(i, 60<<10))); err != nil {
						t.Error(err)
					}
				})
			}
			writers.Wait()
			must(t, errors.Join(db.Reclaim(t.Context()), db.Note(one("noted", nil))))
			time.Sleep(2 * notesWait)
			cut := fs.CrashClone(vfs.CrashCloneCfg{})
			must(t, db.Close())
			if got := rowsOf(t, open(t, db.dir, cut)); len(got) != 101 {
				t.Errorf("%d rows are on the disk", len(got))
			}
		})
	}
}
