package kv

import (
	"errors"
	"os"
	"path/filepath"
	"time"

	"gavel/internal/base/hostos"
)

// away returns a placeholder engine for the time in which this process does not have Pebble open. It is used with
// Options.Shared, under which several processes take turns.
func away() *engine { return &engine{files: new(files), away: true} }

// takeTurn waits for a shared engine's lock and opens the engine for the time turnLasts, unless another call has
// already done so.
func (db *DB) takeTurn(old *engine) error {
	db.mu.Lock()
	defer db.mu.Unlock()
	if db.engine.Load() != old || db.closed.Load() {
		return nil
	}
	// Only the process that is next waits for the engine, so one that has just had it cannot overtake.
	next, err := db.awaitLock("NEXT")
	if err != nil {
		return err
	}
	held, err := db.awaitLock("LOCK")
	_ = next.Close()
	if err != nil { // it was never written
		return err
	}
	db.start()
	time.AfterFunc(turnLasts, func() { db.endTurn(held) })
	return nil
}

// endTurn ends this process's turn with an engine that several processes share (Options.Shared). It closes Pebble,
// which syncs the write-ahead log. It then releases the lock file `held` for the next process.
func (db *DB) endTurn(held *os.File) {
	defer held.Close()
	db.mu.Lock()
	defer db.mu.Unlock()
	if err := db.stop(db.engine.Swap(away())); err == nil {
		db.synced.Store(db.noted.Load())
	}
}

// awaitLock locks a file of the directory until the file is closed.
func (db *DB) awaitLock(name string) (*os.File, error) {
	f, err := os.OpenFile(filepath.Join(db.dir, name), os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return nil, err
	}
	for began := time.Now(); hostos.TryLock(f) != nil; time.Sleep(turnPoll) {
		if time.Since(began) > turnTimeout {
			return nil, errors.Join(ErrOwned, f.Close())
		}
	}
	return f, nil
}
