package disk

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"gavel/cas"
)

// LinkFrom stores a blob as a hard link to its file in the store in dir, so that the disk holds only one copy. Both
// stores then share the blob's last-use time. If no link can be made, LinkFrom copies the file. It returns false if the
// blob is small, or if the other store does not have it. Only the size of a linked file is checked here; the first read
// checks its content.
func (s *Store) LinkFrom(ctx context.Context, dir string, d cas.Digest) (bool, error) {
	if err := d.Validate(); err != nil || s.isRow(d) {
		return false, err
	}
	from := pathIn(dir, d.Hash)
	theirs, err := os.Lstat(from)
	if err != nil || theirs.Size() != d.Size || !theirs.Mode().IsRegular() {
		return false, ignoreAbsent(err)
	}
	used := theirs.ModTime()
	if own, err := os.Lstat(s.path(d)); err == nil && os.SameFile(own, theirs) {
		return true, s.syncName(d) // whoever has linked it may have died before that
	} else if err == nil && own.ModTime().After(used) {
		used = own.ModTime()
	}
	err = s.link(ctx, from, d)
	copied := errors.Is(err, errNoLink)
	if copied {
		err = s.copy(ctx, from, d)
	}
	if errors.Is(err, fs.ErrNotExist) && s.checkDirExists() == nil || errors.Is(err, cas.ErrDigestMismatch) {
		return false, nil
	}
	if err == nil && copied {
		err = ignoreAbsent(os.Chtimes(s.path(d), used, used))
	} else if err == nil && used.After(theirs.ModTime()) {
		err = ignoreAbsent(advanceModTime(s.path(d), used))
	}
	return err == nil, err
}

var errNoLink = errors.New("the blob cannot be linked")

func (s *Store) link(ctx context.Context, from string, d cas.Digest) error {
	done, err := s.admit(ctx, d)
	if err != nil {
		return fmt.Errorf("storing blob %s: %w", d, err)
	}
	defer done()
	temp := s.staging.newPath()
	if s.files.Link(from, temp) != nil {
		return errNoLink
	}
	// The temporary name stays if another call has linked the same file meanwhile.
	defer s.files.Remove(temp)
	// The file system may keep the number of links with the file, and not with the directory.
	if err = s.files.SyncDir(temp); err == nil {
		err = s.renameIntoPlace(temp, d)
	}
	if err != nil {
		return fmt.Errorf("storing blob %s: %w", d, err)
	}
	return nil
}

func (s *Store) copy(ctx context.Context, from string, d cas.Digest) error {
	f, err := os.Open(from)
	if err != nil {
		return err
	}
	defer f.Close()
	return s.Put(ctx, d, f)
}
