package invocation

import (
	"context"
	"encoding/hex"
	"slices"
	"strings"
	"time"

	"gavel/coordinator/mirror"
	"gavel/internal/kv"
	"gavel/internal/rows"
	"gavel/internal/rows/shelf"
)

// sweepGrace protects the rows that the mirror has brought since a trim listed the runs.
const sweepGrace = 2 * time.Second

var shelfKind = shelf.Kind{
	Name: "invocations", Keys: rows.Form{strings.Repeat("xx", keyBytes)}, MaxBytes: 2 * maxRunBytes,
	Volatile: func([]byte) bool { return true }, // no build waits for a sync of its notes
	Version: func(key string, content []byte) uint64 {
		if strings.HasPrefix(key, hex.EncodeToString([]byte{headRow})) {
			return readHead(content).Batches
		}
		if len(content) < 8 {
			return 0
		}
		return 1
	},
}

// engine is a Table in a store's engine.
type engine struct{ shelf *shelf.Shelf }

// InEngine returns the table of a coordinator, which m mirrors. retain is as in Config.
func InEngine(db *kv.DB, m *mirror.Mirror, retain time.Duration) Table {
	return engine{shelf.Open(shelfKind, rows.New(db, kv.Invocations), m, retain)}
}

func texts(keys [][]byte) (out []string) {
	for _, key := range keys {
		out = append(out, hex.EncodeToString(key))
	}
	return out
}

func (e engine) Put(keys, contents [][]byte) error {
	return e.shelf.Change(texts(keys), func(i int, _ []byte) []byte { return contents[i] })
}

func (e engine) Spread(ctx context.Context, keys [][]byte) {
	_ = e.shelf.Spread(ctx, texts(keys)...) // the mirror's next comparison copies what did not arrive
}

func (e engine) Scan(ctx context.Context, prefix []byte, visit func(key, content []byte)) error {
	return e.shelf.Table.Scan(ctx, prefix, func(r rows.Row) error {
		visit(r.Key, slices.Clone(r.Content))
		return nil
	})
}

func (e engine) Sweep(ctx context.Context, unwanted func(key []byte) bool) error {
	return e.shelf.Table.Sweep(ctx, time.Now().Add(-sweepGrace), func(r rows.Row) bool { return unwanted(r.Key) })
}
