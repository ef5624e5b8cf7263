package names

import (
	"gavel/internal/store/kv"
	"gavel/internal/store/oldstore/oldrows"
	"gavel/internal/store/rows"
)

// New returns the table in a store's engine. Uploads wait in dir, in files without a name.
func New(db *kv.DB, dir string) *Table { return &Table{names: rows.New(db, kv.Names), dir: dir} }

// Open opens a table with an engine of its own in dir, which may not exist yet. Several processes can share it.
func Open(dir string) *Table { return &Table{names: oldrows.Names.Alone(dir), dir: dir} }
