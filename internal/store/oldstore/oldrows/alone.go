package oldrows

import (
	"context"
	"path/filepath"
	"sync"

	"gavel/internal/store/kv"
	"gavel/internal/store/rows"
)

// place is a part in a directory.
type place struct {
	part *Part
	dir  string
}

// process has the engines that Alone has opened, by directory. The released constructors have no Close.
var process = struct {
	sync.Mutex
	engines map[string]*kv.DB
	moved   map[place]bool
}{engines: map[string]*kv.DB{}, moved: map[place]bool{}}

// Alone returns the table for a released constructor, which is given the directory of one part. The first use opens an
// engine below that directory, at which processes take turns, and moves the files into it.
func (p *Part) Alone(dir string) *rows.Table {
	dir = absolute(dir)
	return rows.Lazy(func() (*kv.DB, error) { return p.Into(dir, dir) }, p.table)
}

// Into returns the engine that Alone has for a directory, after the part's files in from were moved into it once.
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
	if !process.moved[place{p, dir}] {
		err = p.moveOnce(from, db)
		process.moved[place{p, dir}] = err == nil
	}
	return db, err
}

// moveOnce leaves a mark, because a second move would bring back the rows that were swept.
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
