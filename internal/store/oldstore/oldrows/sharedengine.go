package oldrows

import (
	"context"
	"path/filepath"
	"sync"

	"gavel/internal/store/kv"
	"gavel/internal/store/rows"
)

// partInDir identifies one Part within one engine's directory.
type partInDir struct {
	part *Part
	dir  string
}

// process caches the engines that Alone has opened, by directory. They stay open, because the released constructors
// have no Close.
var process = struct {
	sync.Mutex
	engines map[string]*kv.DB
	moved   map[partInDir]bool
}{engines: map[string]*kv.DB{}, moved: map[partInDir]bool{}}

// Alone returns the table of p for a released constructor, which gets only the directory of that one part. On first use
// it opens an engine below dir, which processes share by taking turns, and migrates the old files into it.
func (p *Part) Alone(dir string) *rows.Table {
	dir = absolute(dir)
	return rows.Lazy(func() (*kv.DB, error) { return p.Into(dir, dir) }, p.table)
}

// Into returns the shared engine below dir that Alone uses. The first call also migrates the part's files from the
// directory `from` into it.
func (p *Part) Into(dir, from string) (db *kv.DB, err error) {
	dir = absolute(dir)
	process.Lock()
	defer process.Unlock()
	if db = process.engines[dir]; db == nil {
		if db, err = kv.Open(filepath.Join(dir, "engine"), kv.Options{Shared: true}); err != nil {
			return nil, err
		}
		process.engines[dir] = db
	}
	if !process.moved[partInDir{p, dir}] {
		err = p.moveOnce(from, db)
		process.moved[partInDir{p, dir}] = err == nil
	}
	return db, err
}

// moveOnce migrates the part's files unless the engine has a mark that this was done. A second migration would bring
// back rows that have been swept since.
func (p *Part) moveOnce(dir string, db *kv.DB) error {
	if _, done, err := db.Get(kv.Marks, []byte(p.dir)); done || err != nil {
		return err
	}
	if err := p.move(context.Background(), dir, db, nil); err != nil {
		return err
	}
	var mark kv.Batch
	mark.Set(kv.Marks, []byte(p.dir), nil)
	return db.Write(&mark)
}

func absolute(dir string) string {
	if abs, err := filepath.Abs(dir); err == nil {
		return abs
	}
	return dir // the working directory is gone, and opening the engine says so
}
