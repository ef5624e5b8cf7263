package blake3names

import (
	"gavel/internal/store/kv"
	"gavel/internal/store/rows"
)

// New returns a Table that is stored in a blob store's database engine. Uploads are buffered in unnamed files in dir.
func New(db *kv.DB, dir string) *Table { return &Table{names: rows.New(db, kv.Names), dir: dir} }
