package disk

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"gavel/cas/small"
)

// segment is one file of a journal. Its process holds a lock on it, so that others can tell when that
// has died.
type segment struct {
	file       *os.File
	used, size int64          // bytes of records, and with the zeros behind them
	paths      []string       // of its files
	placing    sync.WaitGroup // callers whose files may not be in their places yet
	expiry     *time.Timer
}

// lockJournals locks the directory of all journals of a root, and creates it if necessary. It is held
// while segments are created or restored, because one that is not locked yet would look abandoned.
func lockJournals(root string) (*os.File, error) {
	dir := filepath.Join(root, journalDirectory)
	err := os.Mkdir(dir, 0o755)
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, err
	}
	if err := SyncDir(root); err != nil {
		return nil, err
	}
	return lockFile(filepath.Join(dir, "lock"), syscall.LOCK_EX)
}

func createSegment(root string) (*segment, error) {
	turn, err := lockJournals(root)
	if err != nil {
		return nil, err
	}
	defer turn.Close()
	dir := filepath.Join(root, journalDirectory)
	f, err := lockFile(filepath.Join(dir, rand.Text()+journalSuffix), syscall.LOCK_EX|syscall.LOCK_NB)
	if err != nil {
		return nil, err
	}
	if err := SyncDir(dir); err != nil {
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
	s.placing.Wait()
	err := syncFiles(root, s.paths)
	if err == nil {
		err = os.Remove(s.file.Name())
	}
	return errors.Join(ignoreAbsent(err), s.file.Close())
}

// syncFiles syncs files and the directories between them and the root. Files that are gone do not matter.
func syncFiles(root string, paths []string) error {
	if len(paths) >= together {
		disk, err := openWhole(root)
		if err != nil {
			return err
		}
		if disk != nil {
			return errors.Join(disk.Sync(), disk.Close())
		}
	}
	all := slices.Clone(paths)
	for _, p := range paths {
		for len(p) > len(root) {
			p = filepath.Dir(p)
			all = append(all, p)
		}
	}
	slices.Sort(all)
	for _, p := range slices.Compact(all) {
		if err := ignoreAbsent(SyncDir(p)); err != nil { // it syncs a file as well
			return err
		}
	}
	return nil
}

// restoreSegments puts the files of dead processes' segments into their places, and returns these segments,
// also with an error.
func restoreSegments(root string) (left []*segment, err error) {
	turn, err := lockJournals(root)
	if err != nil {
		return nil, err
	}
	defer turn.Close()
	dir := filepath.Join(root, journalDirectory)
	found, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	for _, e := range found {
		if !strings.HasSuffix(e.Name(), journalSuffix) {
			continue
		}
		f, err := lockFile(filepath.Join(dir, e.Name()), syscall.LOCK_EX|syscall.LOCK_NB)
		if errors.Is(err, syscall.EWOULDBLOCK) {
			continue // its process lives
		}
		if err != nil {
			return left, err
		}
		s := &segment{file: f}
		if err := s.restore(root); err != nil {
			return left, errors.Join(err, f.Close())
		}
		left = append(left, s)
	}
	return left, nil
}

// restore writes the files of a segment that are not as it has them.
func (s *segment) restore(root string) error {
	raw, err := io.ReadAll(s.file)
	if err != nil {
		return err
	}
	temp := filepath.Join(root, journalDirectory, "restored")
	for _, f := range parseRecords(raw) {
		path := filepath.Join(root, f.Path)
		s.paths = append(s.paths, path)
		if there, err := os.ReadFile(path); err == nil && bytes.Equal(there, f.Content) {
			continue
		}
		err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), ignoreAbsent(os.Remove(temp)))
		if err == nil {
			err = small.Create(temp, 0o444, f.Content, nil)
		}
		if err == nil {
			err = os.Rename(temp, path)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
