package disk

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"gavel/cas"
)

// putJournaled stores the small blobs with these indexes through the journal, and notes the error of each.
func (s *Store) putJournaled(ctx context.Context, blobs []cas.Content, which []int, errs []error) {
	right, at := checkAll(ctx, blobs, which, errs)
	if err := s.journal(right); err != nil {
		fail(blobs, at, errs, err)
	}
}

// commitJournaled is commit for a small blob that is verified.
func (s *Store) commitJournaled(b cas.Content, note func() error) error {
	noted := make(chan error, 1)
	if note == nil {
		noted <- nil
	} else {
		go func() { noted <- note() }()
	}
	err := s.journal([]cas.Content{b})
	if nerr := <-noted; err == nil {
		return nerr
	}
	return fmt.Errorf("storing blob %s: %w", b.Digest, err)
}

// journal stores small blobs that are verified. After an error some of them may be stored.
func (s *Store) journal(blobs []cas.Content) error {
	if len(blobs) == 0 {
		return nil
	}
	files, indexes := make([]File, len(blobs)), make([]int, len(blobs))
	for i, b := range blobs {
		files[i], indexes[i] = File{s.path(b.Digest), b.Data}, i
	}
	return s.options.Journal.Write(files, func() error {
		errs, old := make([]error, len(files)), make([]string, len(files))
		each(indexes, func(i int) { old[i], errs[i] = s.place(files[i]) })
		if old = slices.DeleteFunc(old, func(path string) bool { return path == "" }); len(old) > 0 {
			time.AfterFunc(replacedStays, func() {
				for _, path := range old {
					_ = s.files.Remove(path) // if this fails, Close removes the file
				}
			})
		}
		return cmp.Or(errs...)
	})
}

// place creates the file of a blob that is in the journal. Others see all of it or nothing. If there was
// one already, it returns where that is now. Replacing it would tell the uploader that somebody has the
// blob, because ext4 then takes the time to write the new file and to delete the old one.
func (s *Store) place(f File) (old string, err error) {
	temp := s.staging.newPath()
	if err = s.files.Write(temp, f.Content); err == nil {
		if err = s.files.RenameNew(temp, f.Path); err == nil {
			return "", nil
		}
		if errors.Is(err, fs.ErrExist) && unix.Renameat2(unix.AT_FDCWD, temp, unix.AT_FDCWD, f.Path, unix.RENAME_EXCHANGE) == nil {
			return temp, nil
		}
		err = s.files.Rename(temp, f.Path) // it has just gone, or the file system knows neither way
	}
	if err != nil {
		_ = s.files.Remove(temp) // if this fails too, a later sweep removes the file
	}
	return "", err
}
