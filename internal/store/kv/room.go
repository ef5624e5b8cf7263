package kv

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// Size is the engine's bytes on the disk.
func (db *DB) Size() int64 { return db.sizeOf("") }

// TablesSize estimates the bytes that the tables from first to last take on the disk. It leaves out the newest rows.
func (db *DB) TablesSize(first, last Table) (size int64, err error) {
	err = db.read(func(e *engine) error {
		estimate, err := e.EstimateDiskUsage(first.key(nil), (last + 1).key(nil))
		size = int64(estimate)
		return err
	})
	return size, err
}

// RoomToReclaim returns about how much free room Reclaim needs.
func (db *DB) RoomToReclaim() int64 {
	size := db.Size()
	return min(size, topBytes) + partOf(size)
}

func partOf(size int64) int64 { return min(max(size/reclaimSteps, reclaimLeast), reclaimMost) }

// sizeOf adds up the files whose names have a suffix. Those that cannot be seen count as empty.
func (db *DB) sizeOf(suffix string) (size int64) {
	names, _ := db.options.FS.List(db.dir)
	for _, name := range names {
		if !strings.HasSuffix(name, suffix) {
			continue
		}
		if info, err := db.options.FS.Stat(filepath.Join(db.dir, name)); err == nil {
			size += info.Size()
		}
	}
	return size
}

// roomToStart fails if the disk has no room for the tables that Pebble makes of its logs when it is opened.
func (db *DB) roomToStart() error {
	fs, need := db.options.FS, db.sizeOf(".log")+startBytes
	if disk, err := fs.GetDiskUsage(db.dir); err != nil || disk.AvailBytes >= uint64(need) {
		return nil
	}
	// Root may use more than the disk calls available.
	path := filepath.Join(db.dir, "probe")
	f, err := fs.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	for ; err == nil && need > 0; need -= logStep {
		_, err = f.Write(zeros[:])
	}
	_ = fs.Remove(path) // or another call has
	return errors.Join(err, f.Close())
}

// Reclaim gives the room of deleted values back to the file system. It rewrites the engine part by part, so it takes
// about as long as a copy, and needs room for one part.
func (db *DB) Reclaim(ctx context.Context) error {
	var ends [][]byte
	err := db.change(func(e *engine) (err error) {
		if err = e.Flush(); err == nil {
			ends, err = parts(e)
		}
		return err
	})
	for i := 0; err == nil && i < len(ends); i++ {
		from := []byte{}
		if i > 0 {
			from = ends[i-1]
		}
		err = db.change(func(e *engine) error { return e.Compact(ctx, from, ends[i], false) })
	}
	if err == nil {
		err = db.awaitDeletion(ctx)
	}
	if err != nil {
		return fmt.Errorf("freeing space in the store %s: %w", db.dir, err)
	}
	return nil
}

// awaitDeletion waits until Pebble has deleted the tables that it has replaced, at most for deletionPatience.
// Pebble keeps them until all earlier reads have ended, including its own for statistics.
func (db *DB) awaitDeletion(ctx context.Context) error {
	for began := time.Now(); ctx.Err() == nil; time.Sleep(deletionPoll) {
		var kept int64
		err := db.change(func(e *engine) error {
			e.TestOnlyWaitForCleaning() // despite its name, this only waits for the deletions that are queued
			tables := e.Metrics().Table
			kept = tables.ZombieCount + tables.ObsoleteCount
			return nil
		})
		if err != nil || kept == 0 || time.Since(began) >= deletionPatience {
			return err
		}
	}
	return ctx.Err()
}

// change runs something that writes to the disk.
func (db *DB) change(do func(*engine) error) error {
	if err := db.writable(); err != nil {
		return err
	}
	return db.failures.run(func() error { return db.read(do) })
}

// parts divides the keys into ranges of about equal size, and returns their ends.
func parts(e *engine) (ends [][]byte, err error) {
	levels, err := e.SSTables()
	tables := slices.Concat(levels...)
	slices.SortFunc(tables, func(a, b pebble.SSTableInfo) int { return bytes.Compare(a.Largest.UserKey, b.Largest.UserKey) })
	var total, size uint64
	for _, t := range tables {
		total += t.Size
	}
	for i, t := range tables {
		if size += t.Size; i+1 < len(tables) && (size < uint64(partOf(int64(total))) || bytes.Equal(t.Largest.UserKey, tables[i+1].Largest.UserKey)) {
			continue
		}
		ends, size = append(ends, bytes.Clone(t.Largest.UserKey)), 0
	}
	return ends, err
}
