package worker

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"gavel/raftfsm/build"
)

// logSpool stores the log of one assignment on this machine's disk until the farm has the whole
// log. The file has a header and then chunks, each with a 4-byte big-endian length prefix. The
// first chunk is empty, and another empty one marks the end of the log. Nothing is fsynced. If the
// process is killed, the file loses nothing. After a power cut the machine has a new boot id, and
// the worker sends nothing from the old file.
type logSpool struct {
	path  string
	file  *os.File
	whole bool // the log was complete when the file was opened

	mu   sync.Mutex // guards the fields below
	head logHead
	size int64 // size of the header and all complete chunks
	torn bool  // a failed write may have left a partial chunk at the end
}

// logHead is the spool's header. The next process needs it to continue the log.
type logHead struct {
	Boot              [36]byte // as in /proc/sys/kernel/random/boot_id
	Build, Lease, Key build.ID
	// Second is the sequence number under which the farm stores this file's second chunk, or 0 until that
	// number is known. The first chunk always has number 0, so Second is normally 1. It is higher if the farm
	// already has chunks from an earlier spool file that was lost.
	Second uint64
}

const logHeadBytes = int64(36 + 3*32 + 8)

// errOtherBoot is returned for a spool that was written before the machine's last boot.
var errOtherBoot = errors.New("the log file may be incomplete, because the machine has rebooted since the file was written")

// createSpool begins a log. It replaces any file at path.
func createSpool(path string, head logHead) (*logSpool, error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return nil, fmt.Errorf("creating the log directory: %w", err)
	}
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return nil, fmt.Errorf("creating the log file: %w", err)
	}
	s := &logSpool{path: path, file: f, head: head, size: logHeadBytes}
	if s.head.Boot, err = thisBoot(); err == nil {
		if err = s.writeHead(); err == nil {
			err = s.add(nil)
		}
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("creating the log file: %w", err), s.remove())
	}
	return s, nil
}

// openSpool opens the file that an earlier process left, and cuts off an incomplete chunk
// at its end.
func openSpool(path string) (*logSpool, error) {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	s := &logSpool{path: path, file: f, size: logHeadBytes}
	err = binary.Read(io.NewSectionReader(f, 0, logHeadBytes), binary.BigEndian, &s.head)
	if err == nil {
		var boot [36]byte
		if boot, err = thisBoot(); err == nil && boot != s.head.Boot {
			err = errOtherBoot
		}
	}
	for err == nil {
		var chunk []byte
		if chunk, err = s.chunk(s.size); err == nil {
			s.whole = len(chunk) == 0 && s.size > logHeadBytes
			s.size += 4 + int64(len(chunk))
		}
	}
	if errors.Is(err, io.EOF) && s.size > logHeadBytes {
		err = f.Truncate(s.size)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("reading the log file: %w", err), f.Close())
	}
	return s, nil
}

func thisBoot() (boot [36]byte, err error) {
	raw, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	copy(boot[:], strings.TrimSpace(string(raw)))
	return boot, err
}

func (s *logSpool) writeHead() error {
	raw, err := binary.Append(nil, binary.BigEndian, &s.head)
	if err == nil {
		_, err = s.file.WriteAt(raw, 0)
	}
	return err
}

// setSecond records the sequence number under which the farm stores the second chunk of this log file. The number is
// normally 1, and higher if the farm has chunks from an earlier file that was lost. Call setSecond before that chunk is
// encrypted.
func (s *logSpool) setSecond(n uint64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.head.Second = n
	return s.writeHead()
}

// add appends a chunk. If the write fails, readers see no part of the chunk.
func (s *logSpool) add(chunk []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.torn { // remove the partial chunk; if the new chunk is shorter, the leftover bytes would be read as chunks
		if err := s.file.Truncate(s.size); err != nil {
			return err
		}
		s.torn = false
	}
	record := append(binary.BigEndian.AppendUint32(make([]byte, 0, 4+len(chunk)), uint32(len(chunk))), chunk...)
	if _, err := s.file.WriteAt(record, s.size); err != nil {
		s.torn = true
		return err
	}
	s.size += int64(len(record))
	return nil
}

// chunk reads the chunk at a position. It returns io.EOF if there is none.
func (s *logSpool) chunk(at int64) ([]byte, error) {
	var length [4]byte
	if _, err := s.file.ReadAt(length[:], at); err != nil {
		return nil, err
	}
	n := binary.BigEndian.Uint32(length[:])
	if n > logChunkBytes {
		return nil, fmt.Errorf("a log chunk has an invalid size of %d bytes", n)
	}
	chunk := make([]byte, n)
	if n == 0 {
		return chunk, nil
	}
	_, err := s.file.ReadAt(chunk, at+4)
	return chunk, err
}

// bytes returns the size of the header and all complete chunks.
func (s *logSpool) bytes() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.size
}

func (s *logSpool) close() error { return s.file.Close() }

func (s *logSpool) remove() error { return errors.Join(s.file.Close(), os.Remove(s.path)) }
