// Package kv wraps Pebble, the embedded key-value engine in a store's directory. Only one process has the engine open
// at a time. A batch is atomic. It survives a power cut once Write has returned, unless Options.Cache is set. If the
// disk refuses writes, the process keeps running and reads still work. Open refuses a damaged engine, and deletes none
// of its files.
package kv

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"gavel/internal/base/durable"
	"gavel/internal/base/hostos"
)

// ErrOwned says that another process has the directory open: stop it, or use another directory.
var ErrOwned = errors.New("another process has it open")

var errClosed = errors.New("the store is closed")

// Options are the settings of a DB. The zero value suits a coordinator.
type Options struct {
	// Cache marks the data as a cache that can be fetched again. Write then does not wait for the disk.
	Cache bool
	// Log receives the errors of background work. It may be nil.
	Log *slog.Logger
	// FS has the engine's files. Nil means those of the operating system.
	FS vfs.FS
	// Synced is called after each write that has waited for the disk. It may be nil.
	Synced func()
}

// DB is an open engine. It is safe for concurrent use.
type DB struct {
	dir      string
	options  Options
	lock     *os.File
	failures *failures
	closed   atomic.Bool
	damage   atomic.Pointer[Damage]

	// turn is a semaphore that is held while a batch is being applied. It keeps a batch whose caller has given up from
	// being applied after a later batch.
	turn          chan struct{}
	noted, synced atomic.Uint64 // how many batches Note has taken, and how many of them are on the disk
	syncDue       atomic.Bool
	dead          deadRows

	mu     sync.RWMutex           // held for reading while the engine is used, and for writing while it is replaced
	engine atomic.Pointer[engine] // never nil after Open
	// inspected is true once DB.inspect has found no damage.
	//
	// resized is true if a table file is intact, but has another size than Pebble's manifest records. Such files exist
	// because one version of gavel (commit beabdd49) rewrote damaged tables.
	//
	// mu guards both fields.
	inspected, resized bool
}

// engine is one instance of Pebble, from its opening to its closing.
type engine struct {
	instance io.Closer // a *pebble.DB, for pebbleOf; nil if it could not be opened
	files    *files
	refusal  error // why it takes no writes
	opened   time.Time
}

// noEngine returns a placeholder for an engine that is not open.
func noEngine() *engine { return &engine{files: new(files)} }

// pebbleOf returns the Pebble of an engine that is open. No field or method that DB can reach may name a type of the
// package pebble, not even a private one. Go would compile Pebble's generics again in every package that uses a DB.
func pebbleOf(e *engine) *pebble.DB { return e.instance.(*pebble.DB) }

// Open opens the engine in dir, and creates the directory if necessary. If the disk is full, an existing engine is
// opened read-only, and the first write that finds free space reopens it for writing.
func Open(dir string, o Options) (*DB, error) {
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.FS == nil {
		o.FS = vfs.Default
	}
	db := &DB{dir: filepath.Clean(dir), options: o, failures: newFailures(), turn: make(chan struct{}, 1)}
	db.turn <- struct{}{}
	if err := db.lockDir(); err != nil {
		return nil, fmt.Errorf("opening the store %s: %w", dir, err)
	}
	db.mu.Lock()
	defer db.mu.Unlock()
	if e := db.start(); e.instance == nil {
		db.closed.Store(true)
		return nil, fmt.Errorf("opening the store %s: %w", dir, errors.Join(e.refusal, db.lock.Close()))
	}
	return db, nil
}

// lockDir creates and locks the directory. It retries for a moment, because a process that has just ended may have left a
// starting child that still holds the lock.
func (db *DB) lockDir() (err error) {
	if err := os.MkdirAll(db.dir, 0o755); err != nil {
		return err
	}
	if err := durable.SyncDir(filepath.Dir(db.dir)); err != nil {
		return err
	}
	db.lock, err = hostos.LockFile(filepath.Join(db.dir, "LOCK"), 0o644, lockTimeout)
	if errors.Is(err, hostos.ErrLocked) {
		return fmt.Errorf("%w: %w", ErrOwned, hostos.ErrLocked)
	}
	return err
}

// start opens Pebble, read-only if the disk is full. The caller must hold db.mu.
func (db *DB) start() *engine {
	e := &engine{files: new(files)}
	if !db.inspected {
		e.refusal = db.inspect()
	}
	if db.inspected = e.refusal == nil; db.inspected {
		e.refusal = db.roomToStart()
	}
	if e.refusal == nil {
		e = db.open(false)
	}
	if refusal := e.refusal; isFull(refusal) {
		e = db.open(true)
		e.refusal = refusal
	}
	e.opened = time.Now()
	db.engine.Store(e)
	return e
}

func (db *DB) open(readOnly bool) *engine {
	e := &engine{files: &files{FS: db.options.FS, dir: db.dir, failures: db.failures, log: db.options.Log}}
	var opened *pebble.DB
	open := func() (err error) {
		opened, err = pebble.Open(db.dir, settingsOf(db, e, readOnly))
		return err
	}
	if readOnly {
		e.refusal = open()
	} else {
		e.refusal = db.failures.run(open)
	}
	if e.refusal == nil {
		e.instance = opened
	} else if !readOnly {
		e.files.abandoned.Store(true)
	}
	return e
}

// stop closes Pebble. If the disk refuses a write, Pebble's files are left as after a crash. The caller must hold
// db.mu.
func (db *DB) stop(e *engine) error {
	if e.instance == nil {
		return nil
	}
	defer e.files.abandoned.Store(true)
	return db.failures.run(e.instance.Close)
}

// restart closes and reopens the engine old, unless another call has already replaced it.
func (db *DB) restart(old *engine) {
	db.mu.Lock()
	defer db.mu.Unlock()
	if db.engine.Load() != old || db.closed.Load() {
		return
	}
	if err := db.stop(old); err != nil {
		db.options.Log.Warn("the store's engine was not closed cleanly", "dir", db.dir, "error", err)
	}
	db.start()
}

// use calls do with an engine that stays open meanwhile.
func (db *DB) use(do func(*engine) error) error {
	if db.closed.Load() { // Close may have left mu locked
		return errClosed
	}
	db.mu.RLock()
	defer db.mu.RUnlock()
	e := db.engine.Load()
	if db.closed.Load() {
		return errClosed
	}
	if e.instance == nil {
		return e.refusal
	}
	return do(e)
}

// Close closes the engine, after which calls fail. It does not wait for space on a full disk, because everything that
// Write has confirmed is already safe. If possible, it flushes the write-ahead log into a table file, because later
// damage to the log's end would look like a torn write.
func (db *DB) Close() error {
	if db.closed.Swap(true) {
		return nil
	}
	last := db.engine.Load()
	err := db.failures.run(func() error {
		db.mu.Lock()
		defer db.mu.Unlock()
		e := db.engine.Swap(noEngine())
		if e.instance != nil && e.refusal == nil && !db.options.Cache && db.Damage() == nil && pebbleOf(e).Metrics().WAL.BytesIn > 0 && db.roomToStart() == nil {
			_ = db.failures.run(pebbleOf(e).Flush) // the rows are safe in the log
		}
		return db.stop(e)
	})
	last.files.abandoned.Store(true)
	db.engine.Load().files.abandoned.Store(true) // a restart may have replaced it
	close(db.failures.closed)
	if isFull(err) {
		err = nil
	}
	return errors.Join(err, db.lock.Close())
}

// CopyTo writes a consistent copy of the engine to a directory that does not exist yet. On the same file system, most
// of it is hard links.
func (db *DB) CopyTo(dir string) error {
	if err := errors.Join(db.checkWritable(), db.Sync()); err != nil {
		return err
	}
	return db.failures.run(func() error {
		return db.use(func(e *engine) error { return pebbleOf(e).Checkpoint(dir) })
	})
}
