package kv

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"gavel/internal/testkit/longtest"
	"gavel/internal/testkit/powercut"
)

// Batch i adds two rows and deletes one of the batch before. The cuts fall into the first start, the log, flushes,
// compactions, a second start and Close.
func TestAPowerCutAtEveryWriteLosesNothingConfirmed(t *testing.T) {
	longtest.Slow(t)
	const batches = 12
	dir, disk := t.TempDir(), powercut.New(1)
	db := open(t, dir, disk)
	value := func(i int) []byte { return noise(i, []int{10, 5000, 40000}[i%3]) }
	for i := range batches {
		b := one(fmt.Sprint("stays", i), value(i))
		b.Set(Blobs, fmt.Append(nil, "last", i), nil)
		b.Delete(Blobs, fmt.Append(nil, "last", i-1))
		if i%3 == 0 {
			must(t, errors.Join(db.Note(b), db.Sync()))
		} else {
			must(t, db.Write(b))
		}
		disk.Confirm()
		switch i {
		case 3, 9:
			must(t, db.Reclaim(t.Context()))
		case 6:
			must(t, db.Close())
			db = open(t, dir, disk)
		}
	}
	must(t, db.Close())
	cuts := disk.Cuts()
	t.Log(len(cuts), "cuts")
	for at, cut := range cuts {
		db, err := Open(dir, Options{FS: cut.FS})
		if err != nil {
			t.Fatalf("cut %d: %v", at, err)
		}
		rows := rowsOf(t, db)
		stored := max(len(rows)-1, 0)
		if _, last := rows[fmt.Sprint("last", stored-1)]; stored < cut.Confirmed || !last && len(rows) > 0 {
			t.Fatalf("cut %d: %d rows after %d confirmed batches", at, len(rows), cut.Confirmed)
		}
		for i := range stored {
			if !bytes.Equal(rows[fmt.Sprint("stays", i)], value(i)) {
				t.Fatalf("cut %d: batch %d is lost", at, i)
			}
		}
		must(t, errors.Join(db.Write(one("more", nil)), db.Close()))
	}
}

// filling is a disk that can be full: from its write number `from` on, it takes no more.
type filling struct {
	vfs.FS
	writes, from atomic.Int64
}

func newFilling() *filling {
	f := new(filling)
	f.FS = errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		takesRoom := op.Kind == errorfs.OpCreate || op.Kind == errorfs.OpFileWrite || op.Kind == errorfs.OpFileWriteAt
		if takesRoom && f.writes.Add(1) >= f.from.Load() && f.from.Load() > 0 {
			return &os.PathError{Op: "write", Path: op.Path, Err: syscall.ENOSPC}
		}
		return nil
	}))
	return f
}

func (f *filling) fillAfter(writes int) { f.from.Store(f.writes.Load() + 1 + int64(writes)) }
func (f *filling) free()                { f.from.Store(0) }

func (f *filling) GetDiskUsage(string) (vfs.DiskUsage, error) {
	if from := f.from.Load(); from > 0 && f.writes.Load()+1 >= from {
		return vfs.DiskUsage{}, nil
	}
	return vfs.DiskUsage{AvailBytes: 1 << 40}, nil
}

// eventually repeats a call while it reports a full disk: a refusal of a moment ago may still be on its way.
func eventually(t *testing.T, do func() error) {
	t.Helper()
	err := do()
	for tries := 0; isFull(err) && tries < 100; tries++ {
		err = do()
	}
	must(t, err)
}

func TestADiskThatFillsAtAnyWriteEndsNothing(t *testing.T) {
	for after := range 24 {
		t.Run(fmt.Sprint(after), func(t *testing.T) {
			t.Parallel()
			dir, disk := t.TempDir(), newFilling()
			db, confirmed := open(t, dir, disk), 0
			disk.fillAfter(after)
			var err error
			for err == nil {
				if err = db.Write(one(name(confirmed), noise(confirmed, 100))); err == nil {
					confirmed++
					err = db.Reclaim(t.Context())
				}
			}
			if !isFull(err) {
				t.Fatal(err)
			}
			check := func() {
				t.Helper()
				rows := rowsOf(t, db)
				for i := range confirmed {
					if !bytes.Equal(rows[name(i)], noise(i, 100)) {
						t.Fatalf("row %d is lost", i)
					}
				}
			}
			check()
			if after%2 == 0 { // the process starts again on the full disk
				must(t, db.Close())
				db = open(t, dir, disk)
				check()
			}
			if err := db.Write(one("refused", nil)); !isFull(err) {
				t.Errorf("a write to the full disk: %v", err)
			}
			disk.free()
			eventually(t, func() error { return db.Write(one("more", nil)) })
			eventually(t, func() error { return db.Reclaim(t.Context()) })
			check()
		})
	}
}

func TestAStartThatRunsOutOfRoomCanRead(t *testing.T) {
	dir, disk := t.TempDir(), newFilling()
	db := open(t, dir, disk)
	fillWith(t, db, 10, 100)
	must(t, db.Close())
	disk.fillAfter(1)
	if db = open(t, dir, disk); len(rowsOf(t, db)) != 10 {
		t.Error("rows are lost")
	}
	disk.free()
	eventually(t, func() error { return db.Write(one("more", nil)) })
}

func TestAFailedSyncIsNeverCalledGood(t *testing.T) {
	var fail atomic.Bool
	db := open(t, t.TempDir(), errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileSyncData && fail.Swap(false) {
			return syscall.ENOSPC
		}
		return nil
	})))
	fail.Store(true)
	for range 3 {
		if err := db.Write(one("a", nil)); err == nil || !strings.Contains(err.Error(), "is restarted") {
			t.Errorf("a write after a failed sync: %v", err)
		}
	}
}
