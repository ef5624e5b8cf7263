// Package kv owns the embedded key-value engine of a store's directory. One process has it open at a time.
// A batch is stored whole or not at all, and one that Write has confirmed outlasts a power cut.
package kv

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	bolt "go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"gavel/internal/durable"
)

// ErrOwned says that another process has the directory open: stop it, or use another directory.
var ErrOwned = errors.New("another process has it open")

// Options are the settings of a DB. The zero value is that of a coordinator.
type Options struct {
	// Cache says that everything can be fetched again. Then nothing is synced.
	Cache bool
	// Log is told what fails in the background. It may be nil.
	Log *slog.Logger
}

// DB is an open engine. It is safe for concurrent use.
type DB struct {
	bolt *bolt.DB

	mu      sync.Mutex
	next    *commit    // takes batches until its turn has come; guarded by mu
	writing sync.Mutex // held while a commit is written
}

type commit struct {
	changes []change
	done    chan struct{}
	err     error
}

var bucket = []byte("rows")

// Open opens the engine in dir, and creates the directory if necessary.
func Open(dir string, o Options) (*DB, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, fmt.Errorf("opening the store %s: %w", dir, err)
	}
	b, err := bolt.Open(filepath.Join(dir, "rows.db"), 0o644, &bolt.Options{Timeout: time.Millisecond, NoSync: o.Cache})
	if errors.Is(err, bolterrors.ErrTimeout) {
		err = ErrOwned
	}
	if err != nil {
		return nil, fmt.Errorf("opening the store %s: %w", dir, err)
	}
	err = b.Update(func(tx *bolt.Tx) error { _, err := tx.CreateBucketIfNotExists(bucket); return err })
	if err = errors.Join(err, durable.SyncDir(dir), durable.SyncDir(filepath.Dir(dir))); err != nil {
		return nil, fmt.Errorf("opening the store %s: %w", dir, errors.Join(err, b.Close()))
	}
	return &DB{bolt: b}, nil
}

// Close closes the engine. Later calls fail.
func (db *DB) Close() error { return db.bolt.Close() }

// Get returns the value of a key. The caller may keep it.
func (db *DB) Get(t Table, key []byte) (value []byte, ok bool, err error) {
	want := t.key(key)
	err = db.bolt.View(func(tx *bolt.Tx) error {
		k, v := tx.Bucket(bucket).Cursor().Seek(want)
		if ok = bytes.Equal(k, want); ok {
			value = bytes.Clone(v)
		}
		return nil
	})
	return value, ok, err
}

// Scan calls visit for every key with a prefix, in order, until visit fails. visit may keep key and value, and
// may write. Changes that are made meanwhile may or may not be seen.
func (db *DB) Scan(ctx context.Context, t Table, prefix []byte, visit func(key, value []byte) error) error {
	prefix = t.key(prefix)
	for from := prefix; ; {
		var page []change
		err := db.bolt.View(func(tx *bolt.Tx) error {
			c := tx.Bucket(bucket).Cursor()
			for k, v := c.Seek(from); bytes.HasPrefix(k, prefix) && len(page) < 256; k, v = c.Next() {
				page = append(page, change{key: bytes.Clone(k), value: bytes.Clone(v)})
			}
			return ctx.Err()
		})
		if err != nil || len(page) == 0 {
			return err
		}
		from = append(bytes.Clone(page[len(page)-1].key), 0)
		for _, row := range page {
			if err := visit(row.key[1:], row.value); err != nil {
				return err
			}
		}
	}
}

// Write makes a batch's changes, and returns when they are on the disk. All callers that wait share one sync.
func (db *DB) Write(b *Batch) error {
	if b.Len() == 0 {
		return nil
	}
	db.mu.Lock()
	first := db.next == nil
	if first {
		db.next = &commit{done: make(chan struct{})}
	}
	c := db.next
	c.changes = append(c.changes, b.changes...)
	db.mu.Unlock()
	if first {
		db.write(c)
	}
	<-c.done
	return c.err
}

func (db *DB) write(c *commit) {
	defer close(c.done)
	db.writing.Lock()
	defer db.writing.Unlock()
	db.mu.Lock()
	db.next = nil
	db.mu.Unlock()
	c.err = db.bolt.Update(func(tx *bolt.Tx) (err error) {
		rows := tx.Bucket(bucket)
		for _, ch := range c.changes {
			if ch.remove {
				err = rows.Delete(ch.key)
			} else {
				err = rows.Put(ch.key, ch.value)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// Note is Write, but a power cut may undo the batch.
func (db *DB) Note(b *Batch) error { return db.Write(b) }

// Size is the engine's bytes on the disk.
func (db *DB) Size() (size int64) {
	_ = db.bolt.View(func(tx *bolt.Tx) error { size = tx.Size(); return nil }) // fails only after Close
	return size - int64(db.bolt.Stats().FreeAlloc)
}

// Reclaim makes the room of deleted values free.
func (db *DB) Reclaim(ctx context.Context) error {
	return errors.Join(ctx.Err(), db.bolt.Update(func(*bolt.Tx) error { return nil }))
}

// Sync returns when all batches that Note has taken before are on the disk.
func (db *DB) Sync() error { return nil }

// GetAll calls visit with the index and the value of each key that exists, in any order. The value is valid
// only during the call, and visit must not use the DB.
func (db *DB) GetAll(t Table, keys [][]byte, visit func(i int, value []byte)) error {
	return db.bolt.View(func(tx *bolt.Tx) error {
		c := tx.Bucket(bucket).Cursor()
		for i, key := range keys {
			want := t.key(key)
			if k, v := c.Seek(want); bytes.Equal(k, want) {
				visit(i, v)
			}
		}
		return nil
	})
}

// CopyTo writes a consistent copy of the engine to a directory that does not exist yet.
func (db *DB) CopyTo(dir string) error {
	if err := os.Mkdir(dir, 0o755); err != nil {
		return err
	}
	return db.bolt.View(func(tx *bolt.Tx) error { return tx.CopyFile(filepath.Join(dir, "rows.db"), 0o644) })
}
