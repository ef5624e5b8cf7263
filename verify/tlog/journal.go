package tlog

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"maps"
	"math"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"gavel/raftfsm/wire"
)

// JournalPath returns the path of the write-ahead journal of the log in dir. The journal is stored next to the
// directory, so readers and copies of the log never see it. If you move a log that was not flushed, move its journal
// too.
func JournalPath(dir string) string { return filepath.Clean(dir) + ".journal" }

// JournalIsAhead reports whether the journal of the log in dir has a later checkpoint than the directory. That is so after a power
// cut, until OpenLog has replayed the journal, and for a moment during a write.
func JournalIsAhead(dir string) (bool, error) {
	raw, err := os.ReadFile(JournalPath(dir))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	files, err := readJournal(raw)
	if err != nil {
		return false, fmt.Errorf("%w: %s: %w", ErrDamaged, JournalPath(dir), err)
	}
	journaled, err := ReadUnverified(files[CheckpointPath])
	if err != nil {
		return false, nil // the journal has no checkpoint
	}
	note, _ := os.ReadFile(filepath.Join(dir, CheckpointPath)) // the cut may have left none
	placed, err := ReadUnverified(note)
	return err != nil || placed.Size < journaled.Size, nil
}

// UseJournal turns on a write-ahead journal, so that each later write costs one sync, however many files it has. A
// write first appends its files to the journal, and then puts them in place without a sync. Writes stay durable,
// because OpenLog replays the journal. Call Flush before the process ends.
func (l *Log) UseJournal() {
	l.writing.Lock()
	defer l.writing.Unlock()
	if l.dir.journal == nil {
		l.dir.journal = &journal{unsynced: map[string]uint64{}}
	}
}

// Flush syncs the files that so far are durable only in the journal, and then removes the journal. Files that were
// removed in the meantime need no sync, so it is cheapest to call Flush after packing.
func (l *Log) Flush() error {
	l.writing.Lock()
	j := l.dir.journal
	var early map[string]uint64
	if j != nil {
		early = maps.Clone(j.unsynced)
	}
	l.writing.Unlock()
	if j == nil {
		return nil
	}
	err := l.dir.syncFiles(early) // without the lock, so that appends go on
	l.writing.Lock()
	defer l.writing.Unlock()
	if err != nil {
		j.failed = true
	} else {
		maps.DeleteFunc(j.unsynced, func(name string, write uint64) bool { return early[name] == write })
	}
	if err := l.dir.flush(); err != nil {
		return fmt.Errorf("flushing the log's journal: %w", err)
	}
	return nil
}

// journal is the in-memory state of a directory's write-ahead journal. Log.writing guards it.
type journal struct {
	bytes    int               // of the file; 0 if there is none
	bundle   []byte            // the last entry bundle in the file
	writes   uint64            // since the log was opened
	unsynced map[string]uint64 // for each file that is not synced, the number of its last write
	// failed says that a write or sync has failed. The file may end in a torn record, and the kernel may have dropped
	// pages. So the next write begins with a replay.
	failed bool
}

// A journal record represents one write. It consists of the body's length (4 bytes), the body's CRC-32C (4 bytes), and
// the body.
const headerBytes = 8

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// record is the body of one journal record.
type record []recordedFile

// recordedFile is one file in a journal record. An entry bundle usually extends the previous bundle in the journal. In that
// case extends is true, and content has only the added bytes.
type recordedFile struct {
	path    string
	extends bool
	content []byte
}

// recordedBytes is the overhead of one file in a journal record, in addition to its path and content.
const recordedBytes = 9

// Code is the canonical encoding.
func (r *record) Code(c *wire.Coder) {
	wire.List(c, (*[]recordedFile)(r), math.MaxInt32, func(c *wire.Coder, f *recordedFile) {
		c.String(&f.path, maxPathBytes)
		c.Bool(&f.extends)
		c.Blob(&f.content, MaxFileBytes)
	})
}

func isBundle(path string) bool { return strings.HasPrefix(path, "tile/entries/") }

// encode encodes the files of one write as the journal's next record.
func (j *journal) encode(files []stored) ([]byte, error) {
	r, size := make(record, len(files)), 4 // the count
	for i, f := range files {
		r[i] = recordedFile{path: f.path, content: f.content}
		if isBundle(f.path) {
			r[i].content, r[i].extends = bytes.CutPrefix(f.content, j.bundle)
			j.bundle = f.content
		}
		size += recordedBytes + len(f.path) + len(r[i].content)
	}
	raw := wire.Append(make([]byte, headerBytes, headerBytes+size), &r)
	if len(raw) > math.MaxInt32 {
		return nil, fmt.Errorf("one write has %d bytes, but the journal's limit is 2 GiB; split the write", len(raw))
	}
	return fillHeader(raw), nil
}

// fillHeader writes the length and the checksum of a journal record into the first headerBytes of raw, and returns raw. The
// record's body follows the header in raw.
func fillHeader(raw []byte) []byte {
	body := raw[headerBytes:]
	binary.BigEndian.PutUint32(raw, uint32(len(body)))
	binary.BigEndian.PutUint32(raw[4:], crc32.Checksum(body, castagnoli))
	return raw
}

// cutRecord splits the first record off a journal's content. rest is empty if the record's header has an impossible
// length.
func cutRecord(raw []byte) (body, rest []byte, whole bool) {
	if len(raw) < headerBytes {
		return nil, nil, false
	}
	end := headerBytes + int64(binary.BigEndian.Uint32(raw))
	if end == headerBytes || end > int64(len(raw)) {
		return nil, nil, false
	}
	body = raw[headerBytes:end]
	return body, raw[end:], crc32.Checksum(body, castagnoli) == binary.BigEndian.Uint32(raw[4:])
}

// readJournal returns the latest content of each file in a journal. Only the last record can be incomplete, because
// each record is synced before the next is written.
func readJournal(raw []byte) (map[string][]byte, error) {
	files := map[string][]byte{}
	var bundle []byte
	for n := 1; ; n++ {
		body, rest, whole := cutRecord(raw)
		if !whole {
			if _, _, more := cutRecord(rest); more {
				return nil, fmt.Errorf("record %d has a wrong checksum", n)
			}
			return files, nil
		}
		var r record
		if err := wire.Decode(body, &r); err != nil {
			return nil, fmt.Errorf("record %d: %w", n, err)
		}
		for _, f := range r {
			if err := checkPath(f.path); err != nil {
				return nil, fmt.Errorf("record %d: %w", n, err)
			}
			if isBundle(f.path) {
				if !f.extends {
					bundle = nil
				}
				bundle = append(bundle, f.content...) // earlier bundles are its beginning, and share its memory
				f.content = bundle
			}
			files[f.path] = f.content
		}
		raw = rest
	}
}

// writeAhead writes files through the journal. A crash leaves all of them or none.
func (d *directory) writeAhead(files []stored) error {
	j := d.journal
	if j.failed || j.bytes > maxJournalBytes {
		if err := d.flush(); err != nil {
			return err
		}
	}
	j.failed = true // unless all goes well
	if err := d.addRecord(files); err != nil {
		return err
	}
	// A power cut from here on may leave these files empty, old or missing, until the journal is replayed.
	j.writes++
	temporary := d.at(incoming + "/0")
	for _, f := range files {
		if _, err := d.ensure(path.Dir(f.path)); err != nil {
			return err
		}
		if err := os.WriteFile(temporary, f.content, 0o644); err != nil {
			return err
		}
		if err := d.fs.Rename(temporary, d.at(f.path)); err != nil { // readers see only whole files
			return err
		}
		j.unsynced[f.path] = j.writes
		d.noteDurable(f.path)
	}
	j.failed = false
	return nil
}

// addRecord appends the files to the journal as one record, and returns once that record is durable.
func (d *directory) addRecord(files []stored) error {
	j, name := d.journal, JournalPath(d.root)
	raw, err := j.encode(files)
	if err != nil {
		return err
	}
	flags := os.O_WRONLY | os.O_APPEND // fails if somebody has removed the journal
	if j.bytes == 0 {
		flags |= os.O_CREATE | os.O_TRUNC
	}
	f, err := os.OpenFile(name, flags, 0o644) // as the log's files, because an audit reads it too
	if err != nil {
		return err
	}
	if _, err = f.Write(raw); err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err == nil && j.bytes == 0 {
		err = d.fs.SyncDirs([]string{filepath.Dir(name)})
	}
	j.bytes += len(raw)
	return err
}

// flush syncs all files that the journal covers, and then removes the journal. After a failed write, it replays the
// journal instead.
func (d *directory) flush() (err error) {
	j := d.journal
	switch {
	case j.failed:
		err = d.replay()
	case j.bytes > 0:
		if err = d.syncFiles(j.unsynced); err == nil {
			err = d.removeJournal()
		}
	}
	j.failed = err != nil
	if err == nil {
		j.bytes, j.bundle = 0, nil
		clear(j.unsynced)
	}
	return err
}

// syncFiles syncs the files and all their parent directories. If a file was removed, its removal is synced.
func (d *directory) syncFiles(files map[string]uint64) error {
	all := map[string]bool{}
	for name := range files {
		for all[name] = true; name != "."; all[name] = true {
			name = path.Dir(name)
		}
	}
	names := slices.Collect(maps.Keys(all))
	return atOnce(len(names), func(i int) error {
		if err := d.fs.SyncDirs([]string{d.at(names[i])}); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	})
}

// removeJournal removes the journal, and syncs the removal. A journal that reappeared after a crash would undo later
// writes.
func (d *directory) removeJournal() error {
	name := JournalPath(d.root)
	if err := d.fs.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return d.fs.SyncDirs([]string{filepath.Dir(name)})
}

// replay writes the files of the journal again, each with its own sync, and removes the journal. A crash meanwhile
// leaves the journal for the next replay.
func (d *directory) replay() error {
	raw, err := os.ReadFile(JournalPath(d.root))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	files, err := readJournal(raw)
	if err != nil {
		return fmt.Errorf("%w: %s: %w", ErrDamaged, JournalPath(d.root), err)
	}
	published, _ := ReadUnverified(files[CheckpointPath]) // of size 0 if the journal has none
	var kept []stored
	gone := map[string]uint64{}
	for _, name := range slices.SortedFunc(maps.Keys(files), subdirectoriesFirst) {
		if t, err := parseTilePath(name); err == nil && d.wasThinned(t, published.Size) {
			gone[name] = 0
			continue
		}
		kept = append(kept, stored{name, files[name]})
	}
	clear(d.durable) // some directories were only as durable as the journal
	for some := range slices.Chunk(kept, syncsAtOnce) {
		if err := d.writeSynced(some); err != nil { // a few at a time, because the disk may be nearly full
			return err
		}
	}
	if err := d.syncFiles(gone); err != nil {
		return err
	}
	return d.removeJournal()
}

// subdirectoriesFirst is a comparison that sorts the files in subdirectories before top-level files such as "sealed" and the
// checkpoint. These top-level files must be written last, because they announce the other files to readers.
func subdirectoriesFirst(a, b string) int {
	switch below := strings.Contains(a, "/"); {
	case below == strings.Contains(b, "/"):
		return strings.Compare(a, b)
	case below:
		return -1
	}
	return 1
}

// wasThinned reports whether a partial tile is missing for a good reason: the published log has a wider version of the
// tile.
func (d *directory) wasThinned(t tile, published uint64) bool {
	_, err := os.Lstat(d.at(t.path()))
	return err != nil && t.width < widthAt(t.level, t.n, published)
}
