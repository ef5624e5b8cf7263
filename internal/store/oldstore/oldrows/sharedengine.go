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

// process caches the key-value engines that Part.Alone has opened in this process, by directory. They stay open,
// because the public types of earlier releases that use them have no Close method.
var process = struct {
	sync.Mutex
	engines map[string]*kv.DB
	moved   map[partInDir]bool
}{engines: map[string]*kv.DB{}, moved: map[partInDir]bool{}}

// Alone returns p's table for a caller that knows only the directory dir of p's old files, and not the whole store.
// Some public constructors of earlier releases are such callers.
//
// On first use, the table opens a key-value engine below dir, and migrates the old files into it. Several processes can
// share that engine by taking turns.
func (p *Part) Alone(dir string) *rows.Table {
	dir = absolute(dir)
	return rows.Lazy(func() (*kv.DB, error) { return p.Into(dir, dir) }, p.table)
}

// Into returns the key-value engine below dir, and opens it if this process has not done so yet. It is the same engine
// that Part.Alone uses. The first call also migrates p's old files from the directory `from` into the engine.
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

// moveOnce migrates p's old files in dir into db, unless db records that this was done before. A second migration would
// bring back rows that have expired and were deleted since.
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
