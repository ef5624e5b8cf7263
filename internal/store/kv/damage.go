package kv

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
)

// Damage is the error for a file of the engine that is damaged or gone. Pebble has no repair, so the rows must come
// from another copy.
type Damage struct {
	Path string // a pattern if the file's number is unknown
	Why  error
}

func (d *Damage) Error() string { return fmt.Sprintf("the file %s is damaged: %v", d.Path, d.Why) }

var errGone = errors.New("it is missing")

// Damage returns the first damage that was found since Open, or nil. Rows of other tables can still be read.
func (db *DB) Damage() *Damage { return db.damage.Load() }

// recordDamage returns a Damage error for path, and saves it if it is the first damage found.
func (db *DB) recordDamage(path string, why error) *Damage {
	d := &Damage{path, why}
	db.damage.CompareAndSwap(nil, d)
	return d
}

// inspect checks the engine's files for damage before Pebble can change them. It checks the size of every table file,
// and the checksums of the first inspectBytes of these files.
func (db *DB) inspect() error {
	if exists, err := db.checkFiles(); !exists || err != nil {
		return err
	}
	db.resized = true
	e := db.open(true)
	db.resized = false
	if pebble.IsCorruptionError(e.refusal) {
		return db.recordDamage(filepath.Join(db.dir, "*.log"), e.refusal)
	} else if e.refusal != nil {
		return e.refusal
	}
	tables, err := tablesOf(e)
	if err = errors.Join(err, e.instance.Close()); errors.Is(err, os.ErrNotExist) {
		return db.recordDamage(filepath.Join(db.dir, "*.sst"), err) // err has the number
	} else if err != nil {
		return err
	}
	var total int64
	for _, t := range tables {
		info, err := db.options.FS.Stat(pathOf(db.dir, t))
		resized := err != nil || info.Size() != int64(t.Size)
		if total += int64(t.Size); resized || total <= inspectBytes {
			if why, err := db.checkTable(pathOf(db.dir, t)); err != nil {
				return err
			} else if why != nil {
				return db.recordDamage(pathOf(db.dir, t), why)
			}
		}
		db.resized = db.resized || resized
	}
	return nil
}

// Scrub verifies the checksums of all blocks in all table files. It calls pace with each file's size before checking
// the file, and stops if pace returns false.
func (db *DB) Scrub(pace func(bytes int64) bool) error {
	list := func() (tables []pebble.SSTableInfo, err error) {
		err = db.use(func(e *engine) (err error) { tables, err = tablesOf(e); return err })
		return tables, err
	}
	tables, err := list()
	for i := 0; err == nil && i < len(tables) && pace(int64(tables[i].Size)); i++ {
		var why error
		if why, err = db.checkTable(pathOf(db.dir, tables[i])); why == nil {
			continue
		}
		var now []pebble.SSTableInfo // a compaction may have deleted the table
		if now, err = list(); slices.ContainsFunc(now, func(t pebble.SSTableInfo) bool { return t.FileNum == tables[i].FileNum }) {
			return db.recordDamage(pathOf(db.dir, tables[i]), why)
		}
	}
	return err
}

func tablesOf(e *engine) ([]pebble.SSTableInfo, error) {
	levels, err := pebbleOf(e).SSTables()
	return slices.Concat(levels...), err
}

func pathOf(dir string, t pebble.SSTableInfo) string {
	return filepath.Join(dir, t.BackingSSTNum.String()+".sst")
}

// checkTable verifies the checksums of a table file. why describes the damage, or is nil. err is set if the check could
// not be made, for example because too many files are open.
func (db *DB) checkTable(path string) (why, err error) {
	f, err := db.options.FS.Open(path)
	if errors.Is(err, os.ErrNotExist) {
		return errGone, nil
	} else if errors.Is(err, syscall.EIO) {
		return err, nil
	} else if err != nil {
		return nil, err
	}
	file, why := sstable.NewSimpleReadable(f)
	var table *sstable.Reader
	if why == nil {
		o := new(pebble.Options)
		o.Levels[0].FilterPolicy = filter
		o.EnsureDefaults()
		table, why = sstable.NewReader(context.Background(), file, o.MakeReaderOptions())
	}
	if why != nil {
		_ = f.Close() // it was only read
		return why, nil
	}
	defer table.Close()
	return table.ValidateBlockChecksums(), nil
}
