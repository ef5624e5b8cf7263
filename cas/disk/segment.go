package disk

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"gavel/cas"
	"gavel/cas/small"
)

// segment is one file of a journal. Its process holds a lock on it, so that others can tell when that
// has died.
type segment struct {
	file       *os.File
	used, size int64 // bytes of records, and with the zeros behind them
	files      []placed
	placing    sync.WaitGroup // callers whose files may not be in their places yet
	expiry     *time.Timer
}

// placed is a file of a segment, in its place.
type placed struct {
	path  string
	empty bool
}

// unsyncedPrefix begins the name of a segment after a sync of its files has failed. The kernel may then
// show their content although the disk does not have it.
const unsyncedPrefix = "unsynced-"

// lockJournals locks the directory of all journals of a root. The lock is held while segments are created
// or restored, because one that is not locked yet would look abandoned.
func lockJournals(root string) (*os.File, error) {
	return small.Lock(filepath.Join(root, journalDirectory), os.O_RDONLY, syscall.LOCK_EX)
}

func createSegment(root string) (*segment, error) {
	dir, err := lockJournals(root)
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	f, err := lockFile(filepath.Join(dir.Name(), rand.Text()+journalSuffix), syscall.LOCK_EX|syscall.LOCK_NB)
	if err != nil {
		return nil, err
	}
	if err := dir.Sync(); err != nil {
		return nil, errors.Join(err, os.Remove(f.Name()), f.Close())
	}
	return &segment{file: f}, nil
}

// append puts records on the disk. The file grows in steps, because a sync that changes its size takes
// a second write.
func (s *segment) append(records []byte) error {
	used, size := s.used+int64(len(records)), s.size
	if used > size {
		size = used + segmentStep
		records = append(records, make([]byte, segmentStep)...)
	}
	if _, err := s.file.WriteAt(records, s.used); err != nil {
		return err
	}
	if err := unix.Fdatasync(int(s.file.Fd())); err != nil {
		return &os.PathError{Op: "fdatasync", Path: s.file.Name(), Err: err}
	}
	s.used, s.size = used, size
	return nil
}

// retire syncs the segment's files in their places, and removes it.
func (s *segment) retire(root string) error {
	defer s.file.Close()
	s.placing.Wait()
	if err := s.syncFiles(root); err != nil {
		dir, name := filepath.Split(s.file.Name())
		return errors.Join(err, os.Rename(s.file.Name(), dir+unsyncedPrefix+strings.TrimPrefix(name, unsyncedPrefix)))
	}
	return ignoreAbsent(os.Remove(s.file.Name()))
}

// syncFiles syncs the files and the directories between them and the root. Files that are gone do not matter.
func (s *segment) syncFiles(root string) error {
	if len(s.files) >= together && waiting() <= maxWaitingBytes {
		if can, err := syncsWhole(root); err == nil && can {
			return wholeDisk{s.file}.Sync() // it was opened before the files were written
		}
	}
	all := map[string]bool{}
	for _, f := range s.files {
		if !f.empty {
			all[f.path] = true
		}
		for p := f.path; len(p) > len(root); {
			p = filepath.Dir(p)
			all[p] = true
		}
	}
	return cas.Parallel(context.Background(), syncsAtOnce, slices.Collect(maps.Keys(all)), func(_ context.Context, path string) error {
		return ignoreAbsent(SyncDir(path)) // it syncs a file as well
	})
}

// restoreSegments puts the files of segments that no process has into their places. It returns those that
// are restored, also with an error about others.
func restoreSegments(root string) (left []*segment, failed error) {
	dir, err := lockJournals(root)
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	names, failed := dir.Readdirnames(0)
	for _, name := range names {
		if !strings.HasSuffix(name, journalSuffix) {
			continue
		}
		f, err := small.Lock(filepath.Join(dir.Name(), name), os.O_RDWR, syscall.LOCK_EX|syscall.LOCK_NB)
		if errors.Is(err, syscall.EWOULDBLOCK) {
			continue // its process lives
		}
		if err != nil {
			failed = errors.Join(failed, ignoreAbsent(err))
			continue
		}
		s := &segment{file: f}
		if err := s.restore(root, strings.HasPrefix(name, unsyncedPrefix)); err != nil {
			failed = errors.Join(failed, err, f.Close())
			continue
		}
		left = append(left, s)
	}
	return left, failed
}

// restore writes the files of a segment that are not as it has them, or all of them.
func (s *segment) restore(root string, all bool) error {
	raw, err := io.ReadAll(s.file)
	if err != nil {
		return err
	}
	for _, f := range parseRecords(raw) {
		path := filepath.Join(root, f.Path)
		s.files = append(s.files, placed{path, len(f.Content) == 0})
		if there, err := os.ReadFile(path); err == nil && !all && bytes.Equal(there, f.Content) {
			continue
		}
		temp := path + ".restored"
		err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), ignoreAbsent(os.Remove(temp)))
		if err == nil {
			err = small.Create(temp, 0o444, f.Content, nil)
		}
		if err == nil {
			err = os.Rename(temp, path)
		}
		if err != nil {
			return errors.Join(err, ignoreAbsent(os.Remove(temp)))
		}
	}
	return nil
}
