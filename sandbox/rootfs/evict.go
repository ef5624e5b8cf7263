package rootfs

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"gavel/internal/base/hostos"
	"gavel/sandbox"
)

// reserve reserves `more` bytes of the size limit for the caller. It removes unused images if necessary.
func (s *Store) reserve(more int64) error {
	s.mu.Lock()
	doomed, err := s.makeRoom(more)
	if err == nil && s.maxBytes > 0 {
		if free := s.maxBytes - s.usedBytes() - s.reserved; more > free {
			err = fmt.Errorf("%w: the image needs %d more bytes, but images in use leave only %d of the image directory's %d bytes; raise the directory's size limit or try again later",
				sandbox.ErrUnavailable, more, max(free, 0), s.maxBytes)
		}
	}
	if err == nil {
		s.reserved += more
	}
	s.mu.Unlock()
	// Removing takes some time, so it happens without the lock.
	if gone := discardAll(doomed); gone != nil && err == nil {
		s.giveBack(more)
		err = gone
	}
	return err
}

func (s *Store) giveBack(bytes int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reserved -= bytes
}

// usedBytes returns the total size of the images that the Store has unpacked. The caller holds mu.
func (s *Store) usedBytes() (total int64) {
	for _, held := range s.images {
		total += held.bytes
	}
	return total
}

// makeRoom evicts the least recently used images until `more` additional bytes fit, or no unused image is left. The
// caller holds mu. It must discard the returned directories, even if there is an error.
func (s *Store) makeRoom(more int64) (doomed []*staging, err error) {
	if s.maxBytes <= 0 || more > s.maxBytes { // even an empty store would not have enough room
		return nil, nil
	}
	for s.usedBytes()+s.reserved+more > s.maxBytes {
		oldest := s.oldestUnused()
		if oldest == "" {
			break
		}
		st, err := s.evict(oldest)
		if err != nil {
			return doomed, fmt.Errorf("making room for an image: %w", err)
		}
		doomed = append(doomed, st)
	}
	return doomed, nil
}

// oldestUnused returns the least recently used image that may be removed, or "". The caller holds mu.
func (s *Store) oldestUnused() (oldest string) {
	for name, held := range s.images {
		if held.users == 0 && !held.foreign && (oldest == "" || held.lastUse < s.images[oldest].lastUse) {
			oldest = name
		}
	}
	return oldest
}

// DropUnused removes the images that are not in use, except those that a person put into the directory. Call it when
// the disk is full.
func (s *Store) DropUnused() error { return s.dropWhile(func() bool { return true }) }

// freeInodes removes unused images until the disk has enough inodes for an image of `more` bytes.
func (s *Store) freeInodes(more int64) error {
	return s.dropWhile(func() bool { return hostos.InodesOf(s.dir).ShortForImage(more) })
}

// dropWhile removes unused images one by one, the least recently used first, while needed returns true.
func (s *Store) dropWhile(needed func() bool) error {
	for needed() {
		st, err := s.evictOldest()
		if err != nil || st == nil {
			return err
		}
		if err := st.discard(); err != nil {
			return err
		}
	}
	return nil
}

// evictOldest evicts the least recently used image that is not in use. It returns nil if there is no such image.
func (s *Store) evictOldest() (*staging, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	oldest := s.oldestUnused()
	if oldest == "" {
		return nil, nil
	}
	return s.evict(oldest)
}

// evict moves an image to a temporary directory, so that nobody sees it while it is being deleted. The caller must
// discard the returned directory. The caller holds mu, unless no other goroutine uses the Store yet.
func (s *Store) evict(name string) (*staging, error) {
	st, err := stage(s.dir)
	if errors.Is(err, syscall.ENOSPC) && os.Remove(s.recordPath(name)) == nil { // the record gives its inode and its block
		st, err = stage(s.dir)
	}
	if err != nil {
		return nil, err
	}
	err = os.Rename(filepath.Join(s.dir, name), st.root())
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // a person may have removed it
		return nil, errors.Join(err, st.discard())
	}
	delete(s.images, name)
	if err := os.Remove(s.recordPath(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, errors.Join(err, st.discard())
	}
	return st, nil
}

func discardAll(doomed []*staging) error {
	var failed []error
	for _, st := range doomed {
		failed = append(failed, st.discard())
	}
	return errors.Join(failed...)
}
