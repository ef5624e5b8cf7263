// Package oldrows migrates the small files of an old store into the tables of its key-value engine. Each file holds
// records of a kind that package rows defines, such as an entry of the action cache. The package never changes these
// files.
//
// A migration can be interrupted and run again, even while the store is in use. That is safe because it never replaces
// a row's version or time with an older one.
package oldrows

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"gavel/internal/store/kv"
	"gavel/internal/store/oldstore/migrationprogress"
	"gavel/internal/store/rows"
)

// batchRows and batchBytes limit the rows that are migrated in one batch.
const batchRows, batchBytes = 4096, 4 << 20

// part describes one category of small files in an old store, and the table into which they are migrated.
type part struct {
	dir   string // in a store
	table kv.Table
	read  func(f file) ([]rows.Row, error) // returns nothing for a file of another kind
	// version extracts the version number from a row's content. If a row exists already, the migration keeps the content
	// with the higher number. version is nil if the contents of this table's rows never change.
	version func(rows.Row) uint64
}

// file is a file below a part's directory.
type file struct {
	name, path string      // name is relative, with slashes
	mode       fs.FileMode // its type
	time       time.Time
}

// The parts of a store.
var (
	grants     = &part{"accounts", kv.Grants, readGrant, nil}
	grantLists = &part{"packs/grants", kv.Grants, readGrantList, nil}
	names      = &part{"names", kv.Names, readName, nil}
	actions    = &part{"actions", kv.Actions, readAction, actionVersion}

	assets = &part{"assets", kv.Assets, readKeyed(rows.AssetKeys), assetVersion}
	hits   = &part{"jobs", kv.JobHits, readKeyed(rows.HitKeys), func(r rows.Row) uint64 { return uint64(len(r.Content)) }}

	parts = []*part{grants, grantLists, names, actions, assets, hits}
)

// Dirs returns the directories of a store that Move reads, with slashes. For the action cache it lists only the
// subdirectories. The cache's own directory must stay, because an earlier release looks there for the format mark.
func Dirs() (dirs []string) {
	for _, p := range parts {
		if p != actions {
			dirs = append(dirs, p.dir)
		}
	}
	for shard := range 256 {
		dirs = append(dirs, fmt.Sprintf("%s/%02x", actions.dir, shard))
	}
	return dirs
}

// Move copies the small files of a store's directory into an engine, with their times. They are durable when it
// returns. If walks is not nil, Move resumes where an earlier call was stopped.
func Move(ctx context.Context, store string, db *kv.DB, walks *migrationprogress.Walks) error {
	for _, p := range parts {
		if err := p.move(ctx, filepath.Join(store, p.dir), db, walks); err != nil {
			return err
		}
	}
	return db.Sync()
}

// File migrates one file from an old store's write-ahead journal, if that file lets an account read a blob (a grant).
// It ignores other files, because the journal held no other file of this package.
//
// name is the file's path in the store, with slashes. The grant is safely on disk only after the next call of Move.
func File(db *kv.DB, name string, at time.Time) error {
	below, err := filepath.Rel(grants.dir, name)
	if err != nil {
		return nil
	}
	found, _ := readGrant(file{name: filepath.ToSlash(below), time: at})
	return grants.merge(db, found)
}

func (p *part) move(ctx context.Context, dir string, db *kv.DB, walks *migrationprogress.Walks) error {
	var batch []rows.Row
	size := 0
	flush := func() error {
		defer func() { batch, size = nil, 0 }()
		return p.merge(db, batch)
	}
	walk, err := walks.Begin(p.dir)
	if err != nil {
		return err
	}
	err = fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error {
		if err == nil && walk.Passed(name) {
			if e.IsDir() {
				return fs.SkipDir
			}
			return nil
		}
		var found []rows.Row
		if err == nil && !e.IsDir() {
			if err := walk.Reach(name, flush); err != nil {
				return err
			}
			var info fs.FileInfo
			if info, err = e.Info(); err == nil {
				found, err = p.read(file{name, filepath.Join(dir, name), e.Type(), info.ModTime()})
			}
		}
		if errors.Is(err, fs.ErrNotExist) { // the store never had this part, or a coordinator of a release sweeps it
			err = nil
		}
		for i := 0; i < len(found) && err == nil; i++ {
			if batch, size = append(batch, found[i]), size+len(found[i].Content); len(batch) >= batchRows || size >= batchBytes {
				err = flush()
			}
		}
		return errors.Join(err, ctx.Err())
	})
	if err == nil {
		err = flush()
	}
	if err != nil {
		return fmt.Errorf("moving %s into the store's engine: %w", dir, err)
	}
	return nil
}

// merge stores a batch of rows in p's table. If a row exists already, it keeps the content with the higher version, and
// the later of the two times.
func (p *part) merge(db *kv.DB, batch []rows.Row) error {
	keys := make([][]byte, len(batch))
	for i, r := range batch {
		keys[i] = r.Key
	}
	return rows.New(db, p.table).Change(keys, func(i int, had *rows.Row) *rows.Row {
		next := batch[i]
		if had == nil {
			return &next
		}
		newer, later := p.version != nil && p.version(next) > p.version(*had), next.Time.UnixMilli() > had.Time.UnixMilli()
		if !newer && !later {
			return had
		}
		if !newer {
			next.Content = had.Content
		}
		if !later {
			next.Time = had.Time
		}
		return &next
	})
}
