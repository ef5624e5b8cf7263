package bazelruns

import (
	"bytes"
	"context"
	"encoding/hex"
	"slices"
	"strings"
	"time"

	"gavel/coordinator/mirror"
	"gavel/coordinator/mirroredrows"
	"gavel/internal/store/kv"
	"gavel/internal/store/rows"
)

var rowKind = mirroredrows.Kind{
	Name: "invocations", Keys: rows.Form{strings.Repeat("xx", keyBytes)}, MaxBytes: maxRunBytes,
	Volatile: func([]byte) bool { return true }, // no build waits for a sync of its notes
	Version: func(key string, content []byte) uint64 {
		if strings.HasPrefix(key, hex.EncodeToString([]byte{headRow})) {
			return readHead(content).Batches
		}
		if len(content) < timeBytes {
			return 0
		}
		return 1
	},
}

// engine implements table with the store's key-value database.
type engine struct{ set *mirroredrows.Set }

// openEngine returns the database table for s. If m is not nil, the table is mirrored. The mirror is given no retention
// period, because a run expires by the times in its head rows.
func openEngine(s *Store, db *kv.DB, m *mirror.Mirror) engine {
	here := mirroredrows.Open(rowKind, rows.New(db, kv.Invocations), nil)
	if m != nil {
		here.Copies = m.Add(rowKind.Name, copies{here, s}, 0)
	}
	return engine{here}
}

// copies receives the rows that the mirror copies from other coordinators, and counts them against the size limit like
// local rows.
type copies struct {
	*mirroredrows.Set
	store *Store
}

// Put implements mirror.Local.
func (c copies) Put(ctx context.Context, items []mirror.Item) error {
	var size int
	for i, item := range items {
		content, err := item.ReadAll(c.MaxBytes)
		if err != nil {
			return err
		}
		items[i].Content, size = bytes.NewReader(content), size+minRunBytes+len(content)
	}
	if err := c.Set.Put(ctx, items); err != nil {
		return err
	}
	c.store.mu.Lock()
	defer c.store.mu.Unlock()
	return c.store.countWritten(context.WithoutCancel(ctx), size, time.Now())
}

func texts(keys [][]byte) (out []string) {
	for _, key := range keys {
		out = append(out, hex.EncodeToString(key))
	}
	return out
}

func (e engine) put(keys, contents [][]byte) error {
	return e.set.Change(texts(keys), func(i int, _ []byte) []byte { return contents[i] })
}

func (e engine) spread(ctx context.Context, keys [][]byte) {
	_ = e.set.Spread(ctx, texts(keys)...) // the mirror's next comparison copies what did not arrive
}

func (e engine) scan(ctx context.Context, prefix []byte, visit func(key, content []byte)) error {
	return e.set.Table.Scan(ctx, prefix, func(r rows.Row) error {
		visit(slices.Clone(r.Key), slices.Clone(r.Content))
		return nil
	})
}

func (e engine) remove(keys [][]byte) error {
	return e.set.Table.Change(keys, func(int, *rows.Row) *rows.Row { return nil })
}
