package kv

import "bytes"

// Batch is a list of changes that are applied atomically and in order. The zero value is an empty batch.
type Batch struct{ changes []change }

type change struct {
	key, value []byte // the key begins with its table
	remove     bool
	freed      int // the size of the value that is removed, if it is known
}

// Set gives a key a value. It copies both.
func (b *Batch) Set(t Table, key, value []byte) {
	b.changes = append(b.changes, change{key: t.key(key), value: bytes.Clone(value)})
}

// Delete removes a key, which need not exist.
func (b *Batch) Delete(t Table, key []byte) { b.DeleteSized(t, key, 0) }

// DeleteSized is like Delete, for a caller that knows the size of the deleted value. DB.ReclaimDead uses these sizes to
// decide which tables are worth rewriting.
func (b *Batch) DeleteSized(t Table, key []byte, size int) {
	b.changes = append(b.changes, change{key: t.key(key), remove: true, freed: size})
}

// Len is the number of changes.
func (b *Batch) Len() int { return len(b.changes) }

func (t Table) key(key []byte) []byte {
	return append(append(make([]byte, 0, 1+len(key)), byte(t)), key...)
}
