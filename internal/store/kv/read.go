package kv

import (
	"bytes"
	"context"
	"slices"

	"github.com/cockroachdb/pebble/v2"
)

// read is like use, but converts Pebble's corruption errors to a Damage that names the file.
func (db *DB) read(do func(*engine) error) error {
	err := db.use(do)
	if err == nil {
		return nil
	}
	if c := pebble.ExtractDataCorruptionInfo(err); c != nil {
		return db.recordDamage(c.Path, c.Details)
	}
	return err
}

// Get returns the value of a key. The caller may keep it.
func (db *DB) Get(t Table, key []byte) (value []byte, ok bool, err error) {
	// Pebble's own Get ignores the filters of the last level, so it would read a block for each absent key.
	err = db.GetAll(t, [][]byte{key}, func(_ int, found []byte) { value, ok = bytes.Clone(found), true })
	return value, ok, err
}

// GetAll calls visit with the index and the value of each key that exists, in any order. It is faster than a Get for
// each. The value is valid only during the call, and visit must not use the DB.
func (db *DB) GetAll(t Table, keys [][]byte, visit func(i int, value []byte)) error {
	order := make([]int, len(keys))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(a, b int) int { return bytes.Compare(keys[a], keys[b]) })
	return db.read(func(e *engine) error {
		rows, err := pebbleOf(e).NewIter(&pebble.IterOptions{UseL6Filters: true})
		if err != nil {
			return err
		}
		for key := t.key(nil); len(order) > 0; order = order[1:] {
			if key = append(key[:1], keys[order[0]]...); rows.SeekPrefixGE(key) {
				visit(order[0], rows.Value())
			} else if rows.Error() != nil {
				break
			}
		}
		return rows.Close()
	})
}

// Scan calls visit for every key with a prefix, in order, until visit fails. visit may keep key and value, and
// may write. Changes that are made meanwhile may or may not be seen.
func (db *DB) Scan(ctx context.Context, t Table, prefix []byte, visit func(key, value []byte) error) error {
	for from, end := t.key(prefix), prefixEnd(t.key(prefix)); from != nil; {
		if err := ctx.Err(); err != nil {
			return err
		}
		page, next, err := db.page(from, end)
		if err != nil {
			return err
		}
		for _, row := range page {
			if err := visit(row.key[1:], row.value); err != nil {
				return err
			}
		}
		from = next
	}
	return nil
}

// page returns the first rows of a range, and the key of the next one if there is one.
func (db *DB) page(from, end []byte) (page []change, next []byte, err error) {
	err = db.read(func(e *engine) error {
		rows, err := pebbleOf(e).NewIter(&pebble.IterOptions{LowerBound: from, UpperBound: end})
		if err != nil {
			return err
		}
		page, next = nil, nil
		for size, more := 0, rows.First(); more; more = rows.Next() {
			if len(page) == pageRows || size >= pageBytes {
				next = bytes.Clone(rows.Key())
				break
			}
			page = append(page, change{key: bytes.Clone(rows.Key()), value: bytes.Clone(rows.Value())})
			size += len(rows.Value())
		}
		return rows.Close()
	})
	return page, next, err
}

// prefixEnd modifies prefix in place to the first key that sorts after all keys with that prefix. It returns nil if there
// is no such key.
func prefixEnd(prefix []byte) []byte {
	for i := len(prefix) - 1; i >= 0; i-- {
		if prefix[i]++; prefix[i] != 0 {
			return prefix[:i+1]
		}
	}
	return nil
}
