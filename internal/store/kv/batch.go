package kv

import "bytes"

// Batch is changes that are made together, in their order. The zero value is ready.
type Batch struct{ changes []change }

type change struct {
	key, value []byte // the key begins with its table
	remove     bool
}

// Set gives a key a value. It copies both.
func (b *Batch) Set(t Table, key, value []byte) {
	b.changes = append(b.changes, change{key: t.key(key), value: bytes.Clone(value)})
}

// Delete removes a key, which need not exist.
func (b *Batch) Delete(t Table, key []byte) {
	b.changes = append(b.changes, change{key: t.key(key), remove: true})
}

// Len is the number of changes.
func (b *Batch) Len() int { return len(b.changes) }

func (t Table) key(key []byte) []byte {
	return append(append(make([]byte, 0, 1+len(key)), byte(t)), key...)
}
