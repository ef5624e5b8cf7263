package service

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"gavel/internal/base/durable"
	"gavel/internal/base/retry"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// A new file needs two syncs to outlast a power cut: one of its content, and one of its directory. So a finished log is
// appended to a journal, which needs one. Later the log files are synced together, and the journal is emptied. A start
// writes the journal's logs again.

const (
	// maxJournaledBytes is the size of the largest log that is copied into the journal. A larger log's own file is synced
	// instead.
	maxJournaledBytes = 1 << 20
	// The journal of build logs is emptied when it has grown to emptyJournalAtBytes, after each interval of
	// emptyJournalEvery, and when the node stops.
	emptyJournalAtBytes = 8 << 20
	emptyJournalEvery   = 10 * time.Minute
	// maxSyncedOneByOne is the largest number of log files that are synced individually. For more files, one sync of the
	// whole file system is faster.
	maxSyncedOneByOne = 64
	// recordHeadBytes is the size of a record's length and CRC-32C.
	recordHeadBytes = 8
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// logJournal is a write-ahead journal of the parts of build logs whose own files may not be synced yet.
type logJournal struct {
	path     string
	logs     *Logs
	full     chan struct{} // wakes RunJournal
	emptying sync.RWMutex  // held for reading from the write of a record until its sync has ended

	mu     sync.Mutex // guards the fields below
	file   *os.File   // nil until the first record
	size   int64
	synced map[string]int64 // by the path of a log, up to which byte the journal has it on the disk
}

// journalRecord is a part of a log file.
type journalRecord struct {
	build, assignment build.ID
	offset            int64
	data              []byte
}

// Code is the canonical encoding.
func (r *journalRecord) Code(c *wire.Coder) {
	c.Bytes32(&r.build)
	c.Bytes32(&r.assignment)
	c.I64(&r.offset)
	c.Blob(&r.data, maxJournaledBytes)
}

func (r *journalRecord) framed() []byte {
	body := wire.Encode(r)
	head := binary.BigEndian.AppendUint32(nil, uint32(len(body)))
	head = binary.BigEndian.AppendUint32(head, crc32.Checksum(body, castagnoli))
	return append(head, body...)
}

// parseJournal returns the records before the first one that is torn or damaged, and their size.
func parseJournal(raw []byte) (records []journalRecord, size int64) {
	for len(raw) >= recordHeadBytes {
		length, sum, rest := binary.BigEndian.Uint32(raw), binary.BigEndian.Uint32(raw[4:]), raw[recordHeadBytes:]
		if int64(length) > int64(len(rest)) || crc32.Checksum(rest[:length], castagnoli) != sum {
			break
		}
		var r journalRecord
		if wire.Decode(rest[:length], &r) != nil || r.offset < 0 || r.offset > maxLogBytes {
			break
		}
		records, size, raw = append(records, r), size+recordHeadBytes+int64(length), rest[length:]
	}
	return records, size
}

// OpenJournal enables the journal at path, which makes finished logs survive a power cut. It first restores the logs
// that an earlier process has left in the journal. Only one process may use the journal, and it must call RunJournal.
// If OpenJournal fails, the logs can still be used, and the journal keeps its records for the next start.
func (l *Logs) OpenJournal(path string) error {
	raw, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("reading the journal of build logs: %w", err)
	}
	j := &logJournal{path: path, logs: l, full: make(chan struct{}, 1), synced: map[string]int64{}}
	var records []journalRecord
	records, j.size = parseJournal(raw)
	for _, r := range records {
		file := l.path(r.build, r.assignment)
		if err := writeAt(file, r.data, r.offset); err != nil {
			return fmt.Errorf("restoring a build's log from its journal: %w", err)
		}
		j.synced[file] = r.offset + int64(len(r.data))
	}
	l.journal = j
	return nil
}

func writeAt(path string, data []byte, offset int64) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	f, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(data, offset)
	return errors.Join(err, f.Close())
}

// RunJournal empties the journal from time to time until ctx ends, and then once more.
func (l *Logs) RunJournal(ctx context.Context, log *slog.Logger) {
	for last := l.journal == nil; !last; {
		last = !retry.PauseOr(ctx, emptyJournalEvery, l.journal.full)
		if err := l.journal.empty(); err != nil {
			log.Warn("the journal of build logs is not emptied", "file", l.journal.path, "error", err)
		}
	}
}

// syncIfFinished makes the log durable if it is finished. It does nothing while the log still waits for its end marker.
func (w *logWriter) syncIfFinished() error {
	j := w.logs.journal
	switch {
	case w.begun && !w.ended:
		return nil
	case j == nil || w.size > maxJournaledBytes:
		return errors.Join(w.file.Sync(), w.logs.syncName(w.path))
	}
	j.emptying.RLock()
	defer j.emptying.RUnlock()
	r := journalRecord{build: w.build, assignment: w.assignment, offset: j.syncedUpTo(w.path)}
	if r.offset >= w.size {
		return nil
	}
	r.data = make([]byte, w.size-r.offset)
	if _, err := w.file.ReadAt(r.data, r.offset); err != nil {
		return err
	}
	file, err := j.append(r.framed())
	if err == nil {
		err = file.Sync()
	}
	if err != nil {
		return err
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.synced[w.path] = max(j.synced[w.path], w.size)
	return nil
}

func (j *logJournal) syncedUpTo(path string) int64 {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.synced[path]
}

// append writes a record, and returns the file to sync. The next record overwrites one whose write has failed.
func (j *logJournal) append(record []byte) (*os.File, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.file == nil {
		f, err := os.OpenFile(j.path, os.O_CREATE|os.O_WRONLY, 0o600)
		if err != nil {
			return nil, err
		}
		if err := durable.SyncDir(filepath.Dir(j.path)); err != nil {
			return nil, errors.Join(err, f.Close())
		}
		j.file = f
	}
	if _, err := j.file.WriteAt(record, j.size); err != nil {
		return nil, err
	}
	j.size += int64(len(record))
	if j.size >= emptyJournalAtBytes {
		retry.Wake(j.full)
	}
	return j.file, nil
}

// empty syncs the journal's log files, and then removes the journal. If a power cut brings the journal back, the next
// start only writes the same bytes again.
func (j *logJournal) empty() error {
	j.mu.Lock()
	many := len(j.synced) > maxSyncedOneByOne
	j.mu.Unlock()
	if many { // this sync holds no lock, so logs wait only for the short one below
		if err := j.syncFileSystem(); err != nil {
			return err
		}
	}
	j.emptying.Lock()
	defer j.emptying.Unlock()
	j.mu.Lock()
	defer j.mu.Unlock()
	if err := j.syncLogs(); err != nil {
		return err
	}
	if j.file != nil {
		_ = j.file.Close() // every record that counts was synced
		j.file = nil
	}
	if err := os.Remove(j.path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	j.size = 0
	clear(j.synced)
	return nil
}

func (j *logJournal) syncFileSystem() error {
	return syncOpened(j.logs.dir, func(f *os.File) error { return unix.Syncfs(int(f.Fd())) })
}

func (j *logJournal) syncLogs() error {
	if len(j.synced) > maxSyncedOneByOne {
		return j.syncFileSystem()
	}
	dirs := map[string]string{} // one of the logs in each directory
	for path := range j.synced {
		err := syncOpened(path, (*os.File).Sync)
		if errors.Is(err, fs.ErrNotExist) { // it has expired, or was evicted
			continue
		}
		if err != nil {
			return err
		}
		dirs[filepath.Dir(path)] = path
	}
	for _, path := range dirs {
		if err := j.logs.syncName(path); err != nil {
			return err
		}
	}
	return nil
}

// syncName syncs the directories that contain a log file, so that the file's name survives a power cut.
func (l *Logs) syncName(path string) error {
	if dir := filepath.Dir(path); dir != filepath.Clean(l.dir) {
		if err := durable.SyncDir(dir); err != nil {
			return err
		}
	}
	return durable.SyncDir(l.dir)
}

func syncOpened(path string, sync func(*os.File) error) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(sync(f), f.Close())
}
