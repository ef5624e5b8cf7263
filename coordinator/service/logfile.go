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

	lru "github.com/hashicorp/golang-lru/v2"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api/seal"
	"gavel/coordinator/mirror"
	"gavel/raftfsm/build"
)

// Logs stores the encrypted logs of builds in a directory that the coordinators of a farm
// mirror. The file BUILD/ASSIGNMENT contains the chunks, each after its length in four bytes,
// big-endian. Nothing is fsynced. A power cut may lose the end of a log, but no proof and
// no payment depends on logs.
type Logs struct {
	// Retain is how long a log stays after its last write; 0 is for ever. Set it before Mirror.
	Retain time.Duration
	// Flat gives new logs the file BUILD.ASSIGNMENT, which saves a directory for each build. Releases up to
	// c4bcb39 do not find these.
	Flat bool

	dir    string
	ends   *logEnds
	copies *mirror.Shelf // nil unless they are mirrored
}

// logEnds caches where each log ended when this process last wrote to it, by path, so that
// a long log is not read again for every call. Other processes may have appended since.
// Earlier chunks never change.
type logEnds = lru.Cache[string, logEnd]

// logEnd is a place in a log's file where a chunk ends.
type logEnd struct {
	chunks uint64 // before it
	size   int64  // size of these chunks
}

// OpenLogs opens the directory and creates it if necessary.
func OpenLogs(dir string) (*Logs, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, fmt.Errorf("opening log store: %w", err)
	}
	ends, err := lru.New[string, logEnd](maxLogEnds)
	return &Logs{dir: dir, ends: ends}, err
}

func (l *Logs) path(id, assignment build.ID) string {
	return l.pathOf(logKey(id, assignment))
}

// pathOf returns the file that a log has, or would get.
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

// logWriter appends to the log of one assignment. Another process may append to the same
// log: if a worker loses its coordinator, it continues at the next one, while the first may
// still be writing its last chunks.
type logWriter struct {
	logEnd
	copies            *mirror.Shelf
	ends              *logEnds
	path              string
	build, assignment build.ID
	file              *os.File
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
	end, _ := l.ends.Get(path) // an end that is not known is found by reading
	w := &logWriter{copies: l.copies, ends: l.ends, path: path, build: id, assignment: assignment, file: f, logEnd: end}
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
	w.ends.Add(w.path, w.logEnd)
}

// locked runs do while no other process writes.
func (w *logWriter) locked(do func() error) error {
	if err := unix.Flock(int(w.file.Fd()), unix.LOCK_EX); err != nil {
		return fmt.Errorf("locking log: %w", err)
	}
	defer unix.Flock(int(w.file.Fd()), unix.LOCK_UN)
	return do()
}

// catchUp counts the chunks that others have written, and cuts off an incomplete one that a
// crash left.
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

// append writes the chunk with number offset, unless the log has it. Errors are gRPC
// statuses.
func (w *logWriter) append(offset uint64, data []byte) error {
	if len(data) == 0 || len(data) > maxLogChunkBytes {
		return status.Errorf(codes.InvalidArgument, "a log chunk of %d bytes, want 1 to %d", len(data), maxLogChunkBytes)
	}
	return w.locked(func() error {
		if err := w.catchUp(); err != nil {
			return status.Errorf(codes.Internal, "reading the log: %v", err)
		}
		switch {
		case offset < w.chunks:
			return nil
		case offset > w.chunks:
			return status.Errorf(codes.OutOfRange, "chunk %d of the log was sent, but chunk %d is the next one; continue with that", offset, w.chunks)
		case w.size+int64(len(data)) > maxLogBytes:
			return status.Errorf(codes.FailedPrecondition, "the log has reached %d bytes; the rest is dropped", int64(maxLogBytes))
		}
		record := append(binary.BigEndian.AppendUint32(nil, uint32(len(data))), data...)
		if err := w.write(record); err != nil {
			return cmp.Or(w.copies.Failed(err), status.Errorf(codes.Internal, "writing the log: %v", err))
		}
		return nil
	})
}

// write adds a chunk with its length. The log is locked, and the writer is at its end.
func (w *logWriter) write(record []byte) error {
	if _, err := w.file.WriteAt(record, w.size); err != nil {
		return err
	}
	w.size += int64(len(record))
	w.chunks++
	return nil
}

// logDamage is the byte of a log's file from which on it cannot be read.
type logDamage int64

func (d logDamage) Error() string { return fmt.Sprintf("log is damaged at byte %d", int64(d)) }

// logReader reads the log of one assignment from the start, while it may still grow.
type logReader struct {
	logEnd // the position after the last chunk that was read
	file   *os.File
	// begun is true if the first chunk is empty, which means that the log marks its end.
	// ended is true if the last chunk read after it is empty too. See seal.EmptyLog.
	begun, ended bool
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

// next returns the next complete chunk and its number. data is nil if there is none yet.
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
	if empty := seal.EmptyLog(data); offset == 0 {
		r.begun = empty
	} else {
		r.ended = empty
	}
	r.size += int64(len(head)) + int64(n)
	r.chunks++
	return offset, data, nil
}

func unlessEnd(err error) error {
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}
