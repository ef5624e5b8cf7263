package service

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api/seal"
	"gavel/coordinator/mirror"
	"gavel/internal/base/caches"
	"gavel/raftfsm/build"
)

// Logs stores the encrypted logs of builds in a directory that the coordinators of a farm mirror. The file
// BUILD/ASSIGNMENT contains the chunks, each with a 4-byte big-endian length prefix. A finished log is on disk before
// its worker is told that the farm has it; see buildlog_journal.go. A power cut may lose the log of a command that is
// still running.
type Logs struct {
	// Flat stores each new log in the file BUILD.ASSIGNMENT, so a build needs no directory of its own.
	// Releases up to c4bcb39 do not find these files.
	Flat bool
	// Room, if set, limits the disk space that logs may use. Set it before the logs are used.
	Room interface {
		// LogBytes returns how much of one log is kept, or 0 if it has no bound of its own.
		LogBytes() int64
		// AdmitLog returns a gRPC status unless a log may grow from one size to another.
		AdmitLog(from, to int64) error
	}

	dir     string
	ends    logEnds
	copies  *mirror.Store // nil unless the logs are mirrored
	journal *logJournal   // nil unless OpenJournal has succeeded
}

// logEnds maps a log's path to the log's end position after this process's last write, so that a long log is not
// read again for every call. Other processes may have appended since then, so a writer reads on from the cached
// position. That is safe because the chunks before it never change.
type logEnds = caches.LRU[string, logEnd]

// logEnd is a position in a log file where a chunk ends.
type logEnd struct {
	chunks uint64 // number of chunks before this position
	size   int64  // total size of those chunks
	// A build's log uses empty chunks as markers (see seal.EmptyLog). An empty first chunk promises that another empty
	// chunk will mark the end of the log. begun is true if the first chunk is empty. ended is true if the last chunk so far
	// is empty and is not also the first.
	begun, ended bool
}

// pass moves the position past a chunk.
func (e *logEnd) pass(chunk []byte) {
	if e.chunks == 0 {
		e.begun = seal.EmptyLog(chunk)
	} else {
		e.ended = seal.EmptyLog(chunk)
	}
	e.size += 4 + int64(len(chunk))
	e.chunks++
}

// OpenLogs opens the directory and creates it if necessary.
func OpenLogs(dir string) (*Logs, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, fmt.Errorf("opening log store: %w", err)
	}
	return &Logs{dir: dir, ends: caches.NewLRU[string, logEnd](maxLogEnds)}, nil
}

// builderLimit returns the maximum number of bytes that a builder should send for one log, or 0 if the builder's own limit is
// low enough. l may be nil.
func (l *Logs) builderLimit() int64 {
	if l == nil || l.Room == nil || l.Room.LogBytes() >= boundLogsBelow {
		return 0
	}
	return l.Room.LogBytes()
}

// checkGrowth returns a gRPC error if a log may not grow from the size `from` to the size `to`. most is the
// limit for the log's writer.
func (l *Logs) checkGrowth(from, to, maximum int64) error {
	maximum = min(maximum, cmp.Or(2*l.builderLimit(), maxLogBytes)) // encryption and further tries add to the bound
	if to > maximum {
		return status.Errorf(codes.FailedPrecondition, "the log has reached its limit of %d bytes; the rest is dropped", maximum)
	}
	if l.Room == nil {
		return nil
	}
	return l.Room.AdmitLog(from, to)
}

func (l *Logs) path(id, assignment build.ID) string {
	return l.pathOf(logKey(id, assignment))
}

// pathOf returns the path of a log file, whether or not the file exists yet.
func (l *Logs) pathOf(key string) string {
	nested, flat := filepath.Join(l.dir, key), filepath.Join(l.dir, strings.Replace(key, "/", ".", 1))
	if _, err := os.Lstat(flat); err == nil {
		return flat
	}
	if _, err := os.Lstat(nested); err == nil || !l.Flat {
		return nested
	}
	return flat
}

// logWriter appends to the log of one assignment. Another process may append to the same log: if a
// worker loses its coordinator, the worker switches to another coordinator, while the first
// coordinator may still be writing the last chunks.
type logWriter struct {
	logEnd
	copies            *mirror.Store
	logs              *Logs
	path              string
	build, assignment build.ID
	file              *os.File
	maximum           int64 // the size up to which append lets the log grow
}

func (l *Logs) writer(id, assignment build.ID) (*logWriter, error) {
	path := l.path(id, assignment)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return nil, err
	}
	f, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o644)
	if err != nil {
		return nil, err
	}
	end, _ := l.ends.Get(path) // if the end is not cached, it is found by reading the file
	w := &logWriter{copies: l.copies, logs: l, path: path, build: id, assignment: assignment, file: f, logEnd: end, maximum: maxLogBytes}
	if info, err := f.Stat(); err == nil && info.Size() < w.size { // somebody removed the log
		w.logEnd = logEnd{}
	}
	if err := w.locked(w.catchUp); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return w, nil
}

func (w *logWriter) close() {
	w.file.Close()
	w.logs.ends.Add(w.path, w.logEnd)
}

// locked calls `do` with the log file locked against other processes.
func (w *logWriter) locked(do func() error) error {
	if err := unix.Flock(int(w.file.Fd()), unix.LOCK_EX); err != nil {
		return fmt.Errorf("locking log: %w", err)
	}
	defer unix.Flock(int(w.file.Fd()), unix.LOCK_UN)
	return do()
}

// catchUp counts the chunks that other processes have written, and truncates an incomplete chunk left
// by a crash.
func (w *logWriter) catchUp() error {
	r := logReader{file: w.file, logEnd: w.logEnd}
	for {
		_, data, err := r.next()
		if _, damaged := errors.AsType[logDamage](err); damaged && w.copies != nil {
			break // a power cut may leave zeros at the end; other coordinators have that part
		}
		if err != nil {
			return err
		}
		if data == nil {
			break
		}
	}
	w.logEnd = r.logEnd
	end, err := w.file.Seek(0, io.SeekEnd)
	if err == nil && end > w.size {
		err = w.file.Truncate(w.size)
	}
	return err
}

// append writes the chunk at the given offset, unless the log already has that chunk. Errors are gRPC
// statuses.
func (w *logWriter) append(offset uint64, data []byte) error {
	if len(data) == 0 || len(data) > maxLogChunkBytes {
		return status.Errorf(codes.InvalidArgument, "the log chunk has %d bytes, want 1 to %d", len(data), maxLogChunkBytes)
	}
	return w.locked(func() error {
		if err := w.catchUp(); err != nil {
			return status.Errorf(codes.Internal, "reading the log: %v", err)
		}
		switch {
		case offset < w.chunks:
			return nil
		case offset > w.chunks:
			return status.Errorf(codes.OutOfRange, "log chunk %d is out of order: resume at chunk %d", offset, w.chunks)
		}
		record := append(binary.BigEndian.AppendUint32(nil, uint32(len(data))), data...)
		if err := w.logs.checkGrowth(w.size, w.size+int64(len(record)), w.maximum); err != nil {
			return err
		}
		if err := w.write(record); err != nil {
			return cmp.Or(w.copies.Failed(err), status.Errorf(codes.Internal, "writing the log: %v", err))
		}
		return nil
	})
}

// write appends a length-prefixed chunk. The log must be locked, and the writer must be at the end of the log.
func (w *logWriter) write(record []byte) error {
	if _, err := w.file.WriteAt(record, w.size); err != nil {
		return err
	}
	w.pass(record[4:])
	return nil
}

// logDamage is the error for a damaged log file. Its value is the offset of the
// first unreadable byte.
type logDamage int64

func (d logDamage) Error() string { return fmt.Sprintf("log is damaged at byte %d", int64(d)) }

// logReader reads the log of one assignment from the start, even while the log is still growing.
type logReader struct {
	logEnd // the position after the last chunk that was read
	file   *os.File
}

// reader opens a log. It returns nil if nothing was ever written.
func (l *Logs) reader(id, assignment build.ID) (*logReader, error) {
	f, err := os.Open(l.path(id, assignment))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return &logReader{file: f}, nil
}

func (r *logReader) close() { r.file.Close() }

// idle returns how long ago the log was last written to.
func (r *logReader) idle() time.Duration {
	info, err := r.file.Stat()
	if err != nil {
		return 0
	}
	return time.Since(info.ModTime())
}

// next returns the next complete chunk and its number. data is nil if no complete chunk is available yet.
func (r *logReader) next() (offset uint64, data []byte, err error) {
	var head [4]byte
	if n, err := r.file.ReadAt(head[:], r.size); n < len(head) {
		return 0, nil, unlessEnd(err)
	}
	n := binary.BigEndian.Uint32(head[:])
	if n == 0 || n > maxLogChunkBytes {
		return 0, nil, logDamage(r.size)
	}
	data = make([]byte, n)
	if got, err := r.file.ReadAt(data, r.size+int64(len(head))); got < len(data) {
		return 0, nil, unlessEnd(err) // the chunk is still being written
	}
	offset = r.chunks
	r.pass(data)
	return offset, data, nil
}

func unlessEnd(err error) error {
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}
