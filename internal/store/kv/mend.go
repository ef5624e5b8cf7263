package kv

import (
	"bytes"
	"context"
	"errors"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/objstorage/objstorageprovider"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// mend replaces a damaged table by one with the rows that can be read. Pebble has no repair: it could never compact
// the table, and would take no more writes in the end. The key of a lost row has an earlier value again, or none.
// mend reports whether a read is worth repeating.
func (db *DB) mend(e *engine, damage pebble.DataCorruptionInfo) bool {
	paused := func() bool { return time.Now().UnixNano() < db.mendAfter.Load() }
	able := false // it needs room, and no writer may be stuck
	_ = db.use(func(now *engine) error { able = now.refusal == nil && now.files.waiting.Load() == 0; return nil })
	if paused() || !able {
		return false
	}
	db.restart(e, func() {
		log := db.options.Log.With("table", damage.Path)
		if rows, err := db.salvage(damage.Path, db.settings(e, false)); err != nil {
			db.mendAfter.Store(time.Now().Add(mendEvery).UnixNano())
			log.Error("a table of the store is damaged and could not be mended", "error", err)
		} else {
			log.Warn("a table of the store was damaged, and has lost the rows that could not be read", "kept", rows)
		}
	})
	return !paused() && !db.closed.Load()
}

type entry struct {
	key   sstable.InternalKey
	value []byte
}

// salvage writes a table again, with what readable finds in it. A crash leaves the old or the new one.
func (db *DB) salvage(path string, o *pebble.Options) (rows int, err error) {
	fs := db.options.FS
	var entries []entry
	if damaged, err := fs.Open(path); err == nil {
		entries = readable(damaged, o.MakeReaderOptions())
	} else if !errors.Is(err, os.ErrNotExist) && !errors.Is(err, syscall.EIO) {
		return 0, err // such as too many open files: the next try may read its rows
	}
	temp := fs.PathJoin(db.dir, "mended")
	f, err := fs.Create(temp, vfs.WriteCategoryUnspecified)
	if err != nil {
		return 0, err
	}
	w := sstable.NewRawWriter(objstorageprovider.NewFileWritable(f), o.MakeWriterOptions(0, format.MaxTableFormat()))
	for _, e := range entries {
		if err == nil {
			err = w.Add(e.key, e.value, false)
		}
	}
	if err = errors.Join(err, w.Close()); err != nil { // Close syncs
		_ = fs.Remove(temp) // or the next try does
		return 0, err
	}
	return len(entries), fs.Rename(temp, path) // Pebble syncs the directory when it is opened
}

// readable returns the entries of a table before its first damaged block and behind its last one. It closes f.
func readable(f vfs.File, o sstable.ReaderOptions) (entries []entry) {
	file, err := sstable.NewSimpleReadable(f)
	var table *sstable.Reader
	if err == nil {
		table, err = sstable.NewReader(context.Background(), file, o)
	}
	if err != nil {
		_ = f.Close() // it was only read
		return nil
	}
	defer table.Close()
	entries, whole := walk(table, false)
	if whole { // only a filter is damaged
		return entries
	}
	behind, _ := walk(table, true)
	slices.Reverse(behind)
	return append(entries, behind...)
}

// walk reads a table from one end until it fails.
func walk(table *sstable.Reader, backwards bool) (entries []entry, whole bool) {
	it, err := table.NewIter(sstable.NoTransforms, nil, nil, sstable.AssertNoBlobHandles)
	if err != nil {
		return nil, false
	}
	first, next := it.First, it.Next
	if backwards {
		first, next = it.Last, it.Prev
	}
	for row := first(); row != nil && err == nil; row = next() {
		var value []byte
		if value, _, err = row.Value(nil); err == nil {
			entries = append(entries, entry{row.K.Clone(), bytes.Clone(value)})
		}
	}
	return entries, errors.Join(err, it.Close()) == nil
}
