//go:build linux

package rows

import (
	"context"
	"encoding/binary"
	"sync"
	"time"

	"gavel/internal/store/kv"
)

// removedAtOnce bounds the rows that a sweep removes in one batch, and so the time for which writers wait.
const removedAtOnce = 512

// value encodes a row for the engine: its time in Unix milliseconds as a varint, followed by its content.
func (r Row) value() []byte {
	return append(binary.AppendVarint(nil, r.Time.UnixMilli()), r.Content...)
}

// parse decodes a row from the engine. A damaged value gives a row with no content and the zero time, so every sweep
// treats it as old.
func parse(key, value []byte) Row {
	millis, n := binary.Varint(value)
	if n <= 0 {
		return Row{Key: key}
	}
	return Row{key, value[n:], time.UnixMilli(millis)}
}

// locks has a lock for each table. Put takes the read lock, and a read-modify-write change takes the write lock. No
// sync runs while a lock is held. All engines of a process share the locks, so any number of Table values may write to
// one table.
var locks [256]sync.RWMutex

// Table is a table of the engine. A change is visible at once, and durable after Sync. It is safe for concurrent use.
type Table struct {
	id kv.Table
	db *kv.DB
}

// New returns a table of an open engine.
func New(db *kv.DB, id kv.Table) *Table { return &Table{id: id, db: db} }

// Get returns the row with a key, or nil.
func (t *Table) Get(key []byte) (*Row, error) {
	value, ok, err := t.db.Get(t.id, key)
	if !ok || err != nil {
		return nil, err
	}
	return new(parse(key, value)), nil
}

// Has reports for each key whether it has a row. It is faster than a Get for each.
func (t *Table) Has(keys [][]byte) ([]bool, error) {
	has := make([]bool, len(keys))
	return has, t.db.GetAll(t.id, keys, func(i int, _ []byte) { has[i] = true })
}

// Scan calls visit for the rows whose keys have a prefix, in order, until visit fails. visit may write.
func (t *Table) Scan(ctx context.Context, prefix []byte, visit func(Row) error) error {
	return t.db.Scan(ctx, t.id, prefix, func(key, value []byte) error { return visit(parse(key, value)) })
}

// Put stores all rows or none.
func (t *Table) Put(rows ...Row) error {
	var b kv.Batch
	for _, r := range rows {
		b.Set(t.id, r.Key, r.value())
	}
	locks[t.id].RLock()
	defer locks[t.id].RUnlock()
	return t.db.Note(&b)
}

// Change atomically updates the rows with the given keys. It calls change with each key's index and its current row, or
// nil. change returns the new row, nil to remove the row, or its argument to keep it. change must not use the table.
func (t *Table) Change(keys [][]byte, change func(i int, old *Row) *Row) error {
	locks[t.id].Lock()
	defer locks[t.id].Unlock()
	var b kv.Batch
	for i, key := range keys {
		old, err := t.Get(key)
		if err != nil {
			return err
		}
		switch next := change(i, old); next {
		case old:
		case nil:
			b.DeleteSized(t.id, key, len(old.Content))
		default:
			b.Set(t.id, key, next.value())
		}
	}
	return t.db.Note(&b)
}

// Sync returns when all changes before it are on the disk.
func (t *Table) Sync() error { return t.db.Sync() }

// Sweep removes the rows that are older than the time `before` and for which unwanted returns true. If unwanted is nil,
// it removes all older rows.
func (t *Table) Sweep(ctx context.Context, before time.Time, unwanted func(Row) bool) error {
	var keys [][]byte
	var times []time.Time
	remove := func() error {
		err := t.Change(keys, func(i int, now *Row) *Row {
			if now != nil && now.Time.Equal(times[i]) {
				return nil
			}
			return now
		})
		keys, times = nil, nil
		return err
	}
	err := t.Scan(ctx, nil, func(r Row) error {
		if r.Time.Before(before) && (unwanted == nil || unwanted(r)) {
			keys, times = append(keys, r.Key), append(times, r.Time)
		}
		if len(keys) < removedAtOnce {
			return nil
		}
		return remove()
	})
	if err != nil {
		return err
	}
	return remove()
}
