package logpublisher

import (
	"errors"
	"sync"

	"go.etcd.io/bbolt"
)

// batchedDB is a bbolt file that collects changes in one open transaction until a caller needs them on disk. Readers
// see the changes at once. A crash leaves the file as of the last commit.
type batchedDB struct {
	file *bbolt.DB

	mu      sync.Mutex              // guards what follows, and the use of tx
	pending []func(*bbolt.Tx) error // the changes since the last commit
	tx      *bbolt.Tx               // has them; nil after a failure, and then they are made again
	write   func(*bbolt.Tx) error   // (*bbolt.Tx).Commit; tests replace it with one that fails
}

// view calls read, which must not call a method of db.
func (db *batchedDB) view(read func(*bbolt.Tx) error) error {
	db.mu.Lock()
	if len(db.pending) == 0 {
		db.mu.Unlock()
		return db.file.View(read)
	}
	defer db.mu.Unlock()
	if err := db.begin(); err != nil {
		return err
	}
	return read(db.tx)
}

// change applies a change atomically, without writing it to disk yet. do may be called again later, and must then make
// the same change.
func (db *batchedDB) change(do func(*bbolt.Tx) error) error {
	db.mu.Lock()
	defer db.mu.Unlock()
	if err := db.apply(do); err != nil {
		return err
	}
	db.pending = append(db.pending, do)
	return nil
}

// commit writes all pending changes to disk. If `last` is not nil, it is applied as one more change. Readers do not see
// that change before it is on disk, and it is dropped if the commit fails.
func (db *batchedDB) commit(last func(*bbolt.Tx) error) error {
	db.mu.Lock()
	defer db.mu.Unlock()
	if last == nil && len(db.pending) == 0 {
		return nil
	}
	if err := db.apply(last); err != nil {
		return err
	}
	if err := db.write(db.tx); err != nil {
		db.abandon()
		return err
	}
	db.tx, db.pending = nil, nil
	return nil
}

// close commits and closes the file.
func (db *batchedDB) close() error {
	err := db.commit(nil)
	db.mu.Lock()
	defer db.mu.Unlock()
	db.abandon()
	db.pending = nil
	return errors.Join(err, db.file.Close())
}

// apply runs a change, which may be nil, in the open transaction. The caller must hold db.mu.
func (db *batchedDB) apply(do func(*bbolt.Tx) error) error {
	if err := db.begin(); err != nil || do == nil {
		return err
	}
	err := do(db.tx)
	if err != nil {
		db.abandon()
	}
	return err
}

// begin opens db.tx if necessary, and reapplies the pending changes to it. The caller must hold db.mu.
func (db *batchedDB) begin() (err error) {
	if db.tx != nil {
		return nil
	}
	if db.tx, err = db.file.Begin(true); err != nil {
		return err
	}
	for _, do := range db.pending {
		if err := do(db.tx); err != nil {
			db.abandon()
			return err
		}
	}
	return nil
}

// abandon rolls back the open transaction. The caller must hold db.mu.
func (db *batchedDB) abandon() {
	if db.tx != nil {
		_ = db.tx.Rollback() // fails only if a commit has ended it
		db.tx = nil
	}
}
