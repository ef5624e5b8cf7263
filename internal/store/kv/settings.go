package kv

import (
	"fmt"
	"log/slog"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/sstable"
)

// format is the Pebble format version that the engine uses. It is part of Gavel's data format, because earlier releases
// cannot open an engine that has used a later version.
const format = pebble.FormatTableFormatV6

const filter = bloom.FilterPolicy(10)

func settingsOf(db *DB, e *engine, readOnly bool) *pebble.Options {
	log := db.options.Log.With("dir", db.dir)
	o := &pebble.Options{
		FS: e.files, ReadOnly: readOnly, FormatMajorVersion: format, Logger: logger{log},
		MemTableSize: memtableBytes, MemTableStopWritesThreshold: maxMemtables,
		CacheSize: min(max(db.Size()/cacheShare, minCacheBytes), maxCacheBytes),
		// Small tables and a small first level keep the room small that one compaction needs.
		TargetFileSizes: [7]int64{1 << 20, 2 << 20, 4 << 20, 4 << 20, 8 << 20, 16 << 20, 16 << 20}, LBaseMaxBytes: baseBytes,
		MaxManifestFileSize:     4 << 20,
		Cleaner:                 deleter{},
		DisableConsistencyCheck: db.resized, // then inspect makes that check
		EventListener: &pebble.EventListener{
			BackgroundError: func(err error) { e.files.warn(err) },
			DataCorruption:  func(c pebble.DataCorruptionInfo) { db.recordDamage(c.Path, c.Details) },
			WriteStallBegin: func(pebble.WriteStallBeginInfo) { e.files.stalled.Store(true) },
			WriteStallEnd:   func() { e.files.stalled.Store(false) },
		},
	}
	o.Levels[0].FilterPolicy = filter // the other levels take these over
	o.Levels[0].Compression = func() *sstable.CompressionProfile { return sstable.SnappyCompression }
	o.EnsureDefaults()
	return o
}

// deleter deletes the files that Pebble no longer needs. It embeds an ArchiveCleaner only so that Pebble does not
// recycle old logs, which would take 20 MB in an idle engine. Its methods come from DeleteCleaner, the less deeply
// embedded field.
type deleter struct {
	pebble.DeleteCleaner
	archiver
}

type archiver struct{ pebble.ArchiveCleaner }

// logger forwards Pebble's errors to a slog.Logger.
type logger struct{ log *slog.Logger }

func (logger) Infof(string, ...any) {}

func (l logger) Errorf(format string, args ...any) {
	l.log.Warn("the store's engine reports an error", "error", fmt.Sprintf(format, args...))
}

// Fatalf is called when Pebble finds its own state wrong. It must not return.
func (logger) Fatalf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }
