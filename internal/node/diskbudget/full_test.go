//go:build linux

package diskbudget

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"gavel/cas"
	blobs "gavel/cas/disk"
	"gavel/internal/base/retry"
	"gavel/internal/store/kv"
	"gavel/internal/testkit/machineneeds"
)

// smallStore is a store with its budget, reserve and evictor, as a coordinator has them.
type smallStore struct {
	*blobs.Store
	stop func()
	owed func() int64
}

// startStore starts a store whose leases end at the time that known returns.
func startStore(t *testing.T, dir string, known func() time.Time) smallStore {
	t.Helper()
	Reserve(dir).Release()
	db, err := kv.Open(filepath.Join(dir, "engine"), kv.Options{})
	if err != nil {
		t.Fatal(err)
	}
	b, log := New(Config{Dir: dir, Lease: fixed(time.Second)}), slog.New(slog.NewTextHandler(t.Output(), nil))
	s, err := blobs.OpenIn(db, kv.Blobs, filepath.Join(dir, "files"), blobs.Options{RecordUse: UseEvery(time.Second), Gate: b})
	if err != nil {
		t.Fatal(err)
	}
	e := &Evictor{
		Budget: b, Store: s, Log: log,
		Needs:    func(context.Context) (Needs, error) { return Needs{Known: known()}, nil },
		Evidence: func(cas.Digest) bool { return false },
		Rooms:    func(context.Context) (int64, int64, error) { return 0, 0, nil },
		Tidy:     func(context.Context, time.Time) error { return nil },
		Reclaim:  db.ReclaimDead,
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { e.Run(ctx) })
	running.Go(func() { Reserve(dir).Run(ctx, b, db.RoomToReclaim, log) })
	stop := sync.OnceFunc(func() {
		cancel()
		running.Wait()
		_ = errors.Join(s.Close(), db.Close()) // the next start shows what is lost
	})
	t.Cleanup(stop)
	return smallStore{s, stop, b.owed.Load}
}

func eventually(t *testing.T, what string, try func() error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 90*time.Second)
	defer cancel()
	for err := try(); err != nil; err = try() {
		if !retry.Pause(ctx, 50*time.Millisecond) {
			t.Fatalf("%s: %v", what, err)
		}
	}
}

// fillDisk writes to a file until that fails.
func fillDisk(path string) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	defer f.Close()
	for zeros := make([]byte, 1<<20); err == nil; {
		_, err = f.Write(zeros)
	}
	return err
}

// Only rows of the engine can go, and deleting them needs room. No lease ends before the disk is full.
func TestADiskFullOfSmallBlobsFreesItself(t *testing.T) {
	machineneeds.Root(t)
	for _, how := range []string{"by the store", "by another file", "while it is stopped"} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			const diskBytes = 256 << 20
			dir := t.TempDir()
			if err := unix.Mount("tmpfs", dir, "tmpfs", 0, "size=256m"); err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = unix.Unmount(dir, unix.MNT_DETACH) })
			began, full := time.Now(), make(chan struct{})
			known := func() time.Time {
				select {
				case <-full:
					return time.Now()
				default:
					return began
				}
			}
			s, random := startStore(t, dir, known), rand.NewChaCha8([32]byte{33})
			put := func() error {
				batch := make([]cas.Content, 32)
				for i := range batch {
					data := make([]byte, 32<<10)
					_, _ = random.Read(data)
					batch[i] = cas.Content{Digest: cas.Of(data), Data: data}
				}
				return errors.Join(s.PutAll(t.Context(), batch)...)
			}
			whole := func() error {
				if Reserve(dir).Bytes() < diskBytes/diskParts || s.owed() > 0 {
					return errors.New("it is not whole")
				}
				return nil
			}
			eventually(t, "the reserve", whole)
			var err error
			for megabytes := 0; err == nil && (megabytes < 60 || how == "by the store"); megabytes++ {
				err = put()
			}
			if err == nil {
				eventually(t, "the reserve", func() error {
					if Reserve(dir).Bytes() < 60<<20 {
						return errors.New("it has not grown with the engine")
					}
					return nil
				})
			}
			if how == "while it is stopped" {
				s.stop()
			}
			if err == nil {
				err = fillDisk(filepath.Join(dir, "other"))
			}
			if !errors.Is(err, unix.ENOSPC) {
				t.Fatalf("filling the disk ends with %v", err)
			}
			if how == "while it is stopped" {
				s = startStore(t, dir, known)
			}
			close(full)
			for range 20 {
				eventually(t, "a write", put)
			}
			eventually(t, "the reserve", whole)
		})
	}
}
