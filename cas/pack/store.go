package pack

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"gavel/cas"
	"gavel/cas/smallfile"
	"gavel/internal/store/kv"
	"gavel/internal/store/oldstore/oldblobs"
	"gavel/internal/store/smallblobs"
)

// Store stores small blobs durably, in a database engine below its directory. Processes that share it take turns, which
// is slow. Gavel itself does not use it. If the directory does not exist, the store is empty and stores nothing.
type Store struct {
	dir     string
	options StoreOptions

	mu   sync.Mutex // guards what follows; both are nil until the directory exists
	db   *kv.DB
	rows *smallblobs.Store
}

// StoreOptions are the settings of a Store.
type StoreOptions struct {
	// RecordUse is the minimum time between two updates of a blob's last-use time. With zero, only the time at which the
	// blob was added is recorded.
	RecordUse time.Duration
	// Log receives the errors of background work.
	Log *slog.Logger
}

// OpenStore opens the store in a directory. If an earlier release left blobs in pack files there, OpenStore moves them
// into the store's database. So all processes of that release must have ended.
func OpenStore(dir string, o StoreOptions) (*Store, error) {
	o.Log = cmp.Or(o.Log, slog.Default())
	s := &Store{dir: dir, options: o}
	return s, s.withLock(syscall.LOCK_SH, func(*smallblobs.Store) error { return nil })
}

// withLock locks the store's directory, and calls `use` with the store's database. It does nothing if the directory
// does not exist. The lock keeps other processes from taking over the database meanwhile. Otherwise one could use a
// blob after this process has found the blob unused, and before it removes the blob.
func (s *Store) withLock(lock int, use func(*smallblobs.Store) error) error {
	held, err := smallfile.Lock(s.dir, os.O_RDONLY, lock)
	if err != nil {
		return ignoreAbsent(err)
	}
	defer held.Close()
	rows, err := s.open()
	if err != nil {
		return err
	}
	return use(rows)
}

func (s *Store) open() (*smallblobs.Store, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.db != nil {
		return s.rows, nil
	}
	db, err := kv.Open(filepath.Join(s.dir, "engine"), kv.Options{Shared: true, Log: s.options.Log})
	if err != nil {
		return nil, err
	}
	rows := smallblobs.New(db, kv.Blobs, s.options.RecordUse)
	if err := oldblobs.MovePacks(context.Background(), s.dir, &oldblobs.Writer{Rows: rows, Log: s.options.Log}); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	s.db, s.rows = db, rows
	return rows, nil
}

// Close closes the engine.
func (s *Store) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.db == nil {
		return nil
	}
	return s.db.Close()
}

// Add stores blobs. Each must match its digest and have at most MaxBlobBytes. Blobs that exist already are written
// again, so that timing does not reveal which blobs the store has. taken is false if the store has no directory.
func (s *Store) Add(blobs []cas.Content) (taken bool, err error) {
	err = s.withLock(syscall.LOCK_SH, func(rows *smallblobs.Store) (err error) { taken, err = rows.Add(blobs); return err })
	return taken && err == nil, err
}

// Has reports whether the store has a blob, without recording a use.
func (s *Store) Has(d cas.Digest) (has bool) {
	return s.withLock(syscall.LOCK_SH, func(rows *smallblobs.Store) error { has = rows.Has(d); return nil }) == nil && has
}

// Missing returns the digests that the store does not have, in order. It updates the last-use time of the blobs that it
// finds, unless the recorded time is later or only slightly earlier.
func (s *Store) Missing(ds []cas.Digest, used time.Time) ([]cas.Digest, error) {
	err := s.withLock(syscall.LOCK_SH, func(rows *smallblobs.Store) (err error) { ds, err = rows.Missing(ds, used); return err })
	return ds, err
}

// Get returns a verified blob and records its use. If the store does not have it, the error wraps
// cas.ErrNotFound. A damaged blob leaves the store.
func (s *Store) Get(d cas.Digest) (content []byte, err error) {
	err = s.withLock(syscall.LOCK_SH, func(rows *smallblobs.Store) (err error) { content, err = rows.Get(d); return err })
	if content == nil && err == nil {
		err = cas.NotFound(d)
	}
	return content, err
}

// Each calls visit for every blob with the time of its last recorded use, until visit fails. visit may use the store.
func (s *Store) Each(visit func(d cas.Digest, used time.Time) error) error {
	var all *smallblobs.Store
	err := s.withLock(syscall.LOCK_SH, func(rows *smallblobs.Store) error { all = rows; return nil })
	if all == nil {
		return err
	}
	return all.Each(visit)
}

// Sweep removes the blobs that have no recorded use since the time `before`, and frees their disk space. A blob stays
// if the callback `keep` returns true for its hash, and that counts as a use. Sweep returns the number and total size
// of the removed blobs.
func (s *Store) Sweep(ctx context.Context, before time.Time, keep func(hash string) bool) (blobs int, bytes int64, err error) {
	mayGo := map[string]bool{} // keep is asked without the lock, because it may use the store
	if err := s.Each(func(d cas.Digest, _ time.Time) error { mayGo[d.Hash] = !keep(d.Hash); return ctx.Err() }); err != nil {
		return 0, 0, err
	}
	err = s.withLock(syscall.LOCK_EX, func(rows *smallblobs.Store) (err error) {
		blobs, bytes, err = rows.Sweep(ctx, before, func(hash string) bool { return !mayGo[hash] })
		return err
	})
	return blobs, bytes, err
}
