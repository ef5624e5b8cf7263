package kv

import (
	"fmt"
	"os"
	"time"

	"github.com/cockroachdb/pebble/v2"
)

// Write applies a batch, and returns when it and all earlier batches are on the disk. Concurrent callers share one
// sync. Readers may see the changes before Write returns. After an error the changes may still be applied, but never
// after the changes of a later call.
func (db *DB) Write(b *Batch) error {
	if b.Len() == 0 {
		return nil
	}
	return db.commit(b.changes, !db.options.Cache)
}

// Note is like Write, but does not wait for the disk. A crash within notesWait may undo the batch.
func (db *DB) Note(b *Batch) error {
	if b.Len() == 0 {
		return nil
	}
	return db.commit(b.changes, false)
}

// Sync returns when all batches from earlier calls of Note are on the disk.
func (db *DB) Sync() error {
	if db.synced.Load() >= db.noted.Load() {
		return nil
	}
	return db.commit(nil, true)
}

func (db *DB) commit(changes []change, sync bool) error {
	err := db.checkWritable()
	if err == nil {
		_, err = await(db.failures, db.turn)
	}
	if err == nil {
		err = db.failures.run(func() error { return db.apply(changes, sync) })
	}
	if err == nil && sync {
		err = db.checkDirPresent()
	}
	if err != nil {
		return fmt.Errorf("writing to the store %s: %w", db.dir, err)
	}
	if sync && db.options.Synced != nil {
		db.options.Synced()
	}
	db.dead.count(changes)
	return nil
}

// apply writes changes to Pebble, and waits for the disk if sync is true. It releases db.turn as soon as the batch has
// its position in the write-ahead log.
func (db *DB) apply(changes []change, sync bool) error {
	passed := false
	pass := func() {
		if !passed {
			passed = true
			db.turn <- struct{}{}
		}
	}
	defer pass()
	return db.use(func(e *engine) error {
		if e.refusal != nil {
			return e.refusal
		}
		b := pebbleBatch(e, changes)
		defer b.Close()
		if !sync {
			defer db.syncSoon()
			return pebbleOf(e).Apply(b, pebble.NoSync)
		}
		noted := db.noted.Load()
		if err := pebbleOf(e).ApplyNoSyncWait(b, pebble.Sync); err != nil {
			return err
		}
		pass()
		if err := b.SyncWait(); err != nil {
			return err
		}
		for last := db.synced.Load(); last < noted && !db.synced.CompareAndSwap(last, noted); {
			last = db.synced.Load()
		}
		return nil
	})
}

// pebbleBatch converts changes to a Pebble batch. It ignores the errors of the batch's methods, which fail only for an indexed
// batch.
func pebbleBatch(e *engine, changes []change) *pebble.Batch {
	size := 64
	for _, c := range changes {
		size += 12 + len(c.key) + len(c.value)
	}
	b := pebbleOf(e).NewBatchWithSize(size)
	for _, c := range changes {
		if c.remove {
			_ = b.Delete(c.key, nil)
		} else {
			_ = b.Set(c.key, c.value, nil)
		}
	}
	if len(changes) == 0 {
		_ = b.LogData(nil, nil) // Pebble would not sync for an empty batch
	}
	return b
}

// syncSoon counts an unsynced batch, and schedules a Sync within notesWait.
func (db *DB) syncSoon() {
	db.noted.Add(1)
	if !db.syncDue.Swap(true) {
		time.AfterFunc(notesWait, func() {
			db.syncDue.Store(false)
			_ = db.Sync() // files has logged an error, and goes on trying
		})
	}
}

// checkWritable returns an error while the disk refuses writes, so that batches do not pile up in memory.
func (db *DB) checkWritable() error {
	e := db.engine.Load()
	if db.closed.Load() {
		return errClosed
	}
	if e.refusal != nil && (isFull(e.refusal) || time.Since(e.opened) >= reopenEvery) {
		if err := db.roomToStart(); err != nil {
			return err
		}
		db.restart(e)
		e = db.engine.Load()
	}
	for e.refusal == nil && e.files.waiting.Load() > 0 && !e.files.abandoned.Load() {
		if _, err := await(db.failures, time.After(retryEvery)); err != nil {
			return err
		}
	}
	return e.refusal
}

// checkDirPresent returns an error if the engine's directory was removed or replaced. Writes to the open log would still
// succeed in that case.
func (db *DB) checkDirPresent() error {
	now, err := os.Stat(db.lock.Name())
	if err != nil {
		return err
	}
	if held, err := db.lock.Stat(); err == nil && !os.SameFile(held, now) {
		return fmt.Errorf("the directory was replaced, so restart the process: %w", os.ErrNotExist)
	}
	return nil
}
