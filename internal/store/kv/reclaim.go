package kv

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// Size is the engine's bytes on the disk.
func (db *DB) Size() int64 { return db.sizeOf("") }

// TablesSize estimates the bytes that the tables from first to last take on the disk. It leaves out the newest rows.
func (db *DB) TablesSize(first, last Table) (size int64, err error) {
	err = db.read(func(e *engine) error {
		estimate, err := pebbleOf(e).EstimateDiskUsage(first.key(nil), last.end())
		size = int64(estimate)
		return err
	})
	return size, err
}

// end returns a key that sorts after all keys of the table.
func (t Table) end() []byte { return t.key(bytes.Repeat([]byte{0xff}, 256)) }

// RoomToReclaim returns about how much free room Reclaim needs.
func (db *DB) RoomToReclaim() int64 {
	size := db.Size()
	return min(size, topBytes) + partOf(size)
}

func partOf(size int64) int64 { return min(max(size/reclaimSteps, reclaimLeast), maxReclaim) }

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

// roomToStart returns an error if the disk lacks the space to open Pebble, which flushes its write-ahead logs to table
// files at start-up.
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

// deadRows counts the bytes that were deleted since the engine was opened, and may still use disk space.
type deadRows struct {
	bytes [256]atomic.Int64 // by table
	known atomic.Bool       // nothing that was deleted before the start takes room
}

func (d *deadRows) count(changes []change) {
	for _, c := range changes {
		if c.remove {
			d.bytes[c.key[0]].Add(int64(len(c.key) + c.freed))
		}
	}
}

// ReclaimDead gives the space of deleted values back to the file system, like Reclaim. But it rewrites only the tables
// that have enough deleted data, so its work depends on the deletions and not on the engine's size.
//
// The argument `needed` says that space is short, and makes less deleted data count as enough. The first such call
// rewrites all tables, unless Reclaim has already run. That is because the deletions of an earlier process are unknown.
func (db *DB) ReclaimDead(ctx context.Context, needed bool) error {
	factor := int64(worthFactor)
	if needed {
		factor = neededFactor
		if !db.dead.known.Load() {
			return db.Reclaim(ctx)
		}
	}
	top := min(db.Size(), baseBytes) // any compaction may rewrite the first levels
	for i := range db.dead.bytes {
		t, dead := Table(i), db.dead.bytes[i].Load()
		if dead <= 0 {
			continue
		}
		size, err := db.TablesSize(t, t)
		if err == nil && dead*factor >= size+top {
			err = db.reclaim(ctx, t, t)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Reclaim gives the room of all deleted values back to the file system. It rewrites the engine part by part, so it takes
// about as long as a copy, and needs room for one part.
func (db *DB) Reclaim(ctx context.Context) error {
	err := db.reclaim(ctx, 0, math.MaxUint8)
	if err == nil {
		db.dead.known.Store(true)
	}
	return err
}

// reclaim rewrites the tables from first to last.
func (db *DB) reclaim(ctx context.Context, first, last Table) error {
	var dead [len(db.dead.bytes)]int64
	for t := int(first); t <= int(last); t++ {
		dead[t] = db.dead.bytes[t].Load()
	}
	var ends [][]byte
	err := db.runWrite(func(e *engine) (err error) {
		if err = pebbleOf(e).Flush(); err == nil {
			ends, err = splitKeyRanges(e)
		}
		return err
	})
	for from := first.key(nil); err == nil && len(ends) > 0; ends = ends[1:] {
		// Compact includes its end, and wants it behind the start.
		start, end := from, slices.MinFunc([][]byte{append(ends[0], 0), last.end()}, bytes.Compare)
		if bytes.Compare(start, end) < 0 {
			err, from = db.runWrite(func(e *engine) error { return pebbleOf(e).Compact(ctx, start, end, false) }), end
		}
	}
	if err == nil {
		err = db.awaitDeletion(ctx)
	}
	if err != nil {
		return fmt.Errorf("freeing space in the store %s: %w", db.dir, err)
	}
	for t, freed := range dead {
		db.dead.bytes[t].Add(-freed)
	}
	return nil
}

// awaitDeletion waits until Pebble has deleted the tables that it has replaced, at most for deletionTimeout.
// Pebble keeps them until all earlier reads have ended, including its own for statistics.
func (db *DB) awaitDeletion(ctx context.Context) error {
	for began := time.Now(); ctx.Err() == nil; time.Sleep(deletionPoll) {
		var kept int64
		err := db.runWrite(func(e *engine) error {
			pebbleOf(e).TestOnlyWaitForCleaning() // despite its name, this only waits for the deletions that are queued
			tables := pebbleOf(e).Metrics().Table
			kept = tables.ZombieCount + tables.ObsoleteCount
			return nil
		})
		if err != nil || kept == 0 || time.Since(began) >= deletionTimeout {
			return err
		}
	}
	return ctx.Err()
}

// runWrite calls do, which writes to the disk. It returns early with an error if the disk refuses a write.
func (db *DB) runWrite(do func(*engine) error) error {
	if err := db.checkWritable(); err != nil {
		return err
	}
	return db.failures.run(func() error { return db.read(do) })
}

// splitKeyRanges divides the keys into ranges of about equal size, and returns their ends.
func splitKeyRanges(e *engine) (ends [][]byte, err error) {
	levels, err := pebbleOf(e).SSTables()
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
