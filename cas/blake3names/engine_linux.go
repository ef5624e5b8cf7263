package blake3names

import (
	"gavel/internal/store/kv"
	"gavel/internal/store/oldstore/oldrows"
	"gavel/internal/store/rows"
)

// New returns a Table that is stored in a blob store's database engine. Uploads are buffered in unnamed files in dir.
func New(db *kv.DB, dir string) *Table { return &Table{names: rows.New(db, kv.Names), dir: dir} }

// Open opens a Table that has its own database in dir. The directory need not exist yet. Several processes can share
// the table.
func Open(dir string) *Table { return &Table{names: oldrows.Names.Alone(dir), dir: dir} }
