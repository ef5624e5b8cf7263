package disk

import (
	"context"
	"errors"
	"fmt"

	"gavel/cas"
)

// putJournaled stores the small blobs with these indexes through the journal, and notes the error of each.
func (s *Store) putJournaled(ctx context.Context, blobs []cas.Content, which []int, errs []error) {
	var files []File
	var right []int // of blobs
	for _, i := range which {
		if errs[i] = errors.Join(ctx.Err(), check(blobs[i])); errs[i] == nil {
			files, right = append(files, File{s.path(blobs[i].Digest), blobs[i].Data}), append(right, i)
		}
	}
	if len(files) == 0 {
		return
	}
	err := s.options.Journal.Write(files, func() error {
		each(right, func(i int) {
			if err := s.place(blobs[i]); err != nil {
				fail(blobs, []int{i}, errs, err)
			}
		})
		return nil
	})
	if err != nil {
		fail(blobs, right, errs, err)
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
	err := s.options.Journal.Write([]File{{s.path(b.Digest), b.Data}}, func() error { return s.place(b) })
	if nerr := <-noted; err == nil {
		return nerr
	}
	return fmt.Errorf("storing blob %s: %w", b.Digest, err)
}

// place creates the file of a blob that is in the journal. Others see all of it or nothing.
func (s *Store) place(b cas.Content) error {
	temp := s.staging.newPath()
	err := s.files.Write(temp, b.Data)
	if err == nil {
		err = s.files.Rename(temp, s.path(b.Digest))
	}
	if err != nil {
		_ = s.files.Remove(temp) // if this fails too, a later sweep removes the file
	}
	return err
}
