package rootfs

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"gavel/sandbox"
	"gavel/sandbox/internal/imageroom"
)

// reserve makes room for more bytes and reserves it for the caller.
func (s *Shelf) reserve(more int64) error {
	s.mu.Lock()
	doomed, err := s.makeRoom(more)
	if err == nil && s.maxBytes > 0 {
		if free := s.maxBytes - s.held() - s.reserved; more > free {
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

func (s *Shelf) giveBack(bytes int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reserved -= bytes
}

// held returns the size of the shelf's own images. The caller holds mu.
func (s *Shelf) held() (total int64) {
	for _, held := range s.images {
		total += held.bytes
	}
	return total
}

// makeRoom takes images off the shelf until more bytes fit or no unused image is left. It
// begins with those that were not used for the longest time. The caller holds mu, and must
// discard the returned ones, even if there is an error.
func (s *Shelf) makeRoom(more int64) (doomed []*staging, err error) {
	if s.maxBytes <= 0 || more > s.maxBytes { // even an empty shelf would not have enough room
		return nil, nil
	}
	for s.held()+s.reserved+more > s.maxBytes {
		oldest := s.oldestUnused()
		if oldest == "" {
			break
		}
		st, err := s.unshelve(oldest)
		if err != nil {
			return doomed, fmt.Errorf("making room for an image: %w", err)
		}
		doomed = append(doomed, st)
	}
	return doomed, nil
}

// oldestUnused returns the least recently used image that may be removed, or "". The caller holds mu.
func (s *Shelf) oldestUnused() (oldest string) {
	for name, held := range s.images {
		if held.users == 0 && !held.foreign && (oldest == "" || held.lastUse < s.images[oldest].lastUse) {
			oldest = name
		}
	}
	return oldest
}

// DropUnused removes the images that are not in use, except those that a person put there. It is for a full disk.
func (s *Shelf) DropUnused() error { return s.dropWhile(func() bool { return true }) }

// freeInodes removes unused images until the disk has the inodes for an image of more bytes.
func (s *Shelf) freeInodes(more int64) error {
	return s.dropWhile(func() bool { return imageroom.Short(s.dir, more) })
}

// dropWhile removes unused images one by one, the least recently used first, while needed returns true.
func (s *Shelf) dropWhile(needed func() bool) error {
	for needed() {
		st, err := s.unshelveOldest()
		if err != nil || st == nil {
			return err
		}
		if err := st.discard(); err != nil {
			return err
		}
	}
	return nil
}

// unshelveOldest is unshelve for oldestUnused. It returns nil if there is no such image.
func (s *Shelf) unshelveOldest() (*staging, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	oldest := s.oldestUnused()
	if oldest == "" {
		return nil, nil
	}
	return s.unshelve(oldest)
}

// unshelve takes away an image's final name, so that nobody sees it while it is being
// removed. The caller discards the result. The caller holds mu, or no other goroutine uses
// the shelf yet.
func (s *Shelf) unshelve(name string) (*staging, error) {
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
