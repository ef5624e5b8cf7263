package disk

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"gavel/cas"
)

// scrubPartBytes is how much of a large blob Scrub reads between two pauses.
const scrubPartBytes = 1 << 20

// Scrub reads every blob without recording a use. It sets damaged ones aside and names them to damaged.
// pace is told how much was read, and returns false when ctx has ended. Scrub goes on after a blob that it
// cannot read, and returns the first such error.
func (s *Store) Scrub(ctx context.Context, pace func(bytes int64) bool, damaged func(cas.Digest)) (first error) {
	if s.rows != nil {
		first = s.rows.Scrub(pace, damaged)
	}
	err := Walk(ctx, filepath.Join(s.dir, "blobs"), func(_ string, info fs.FileInfo) error {
		d, err := cas.NewDigest(info.Name(), info.Size())
		if err != nil {
			return ctx.Err() // the file is no blob
		}
		if err := s.scrubFile(d, pace); errors.Is(err, cas.ErrNotFound) {
			damaged(d)
		} else {
			first = cmp.Or(first, ignoreAbsent(err))
		}
		return ctx.Err()
	})
	return cmp.Or(err, first)
}

// scrubFile returns an error that wraps cas.ErrNotFound if it has set the blob aside.
func (s *Store) scrubFile(d cas.Digest, pace func(int64) bool) error {
	f, err := os.Open(s.path(d))
	if err != nil {
		return err
	}
	r := &reader{store: s, digest: d, file: f, verified: cas.Verify(d, f)}
	defer r.Close()
	for {
		n, err := io.CopyN(io.Discard, r, scrubPartBytes)
		switch goOn := pace(n); {
		case errors.Is(err, syscall.EIO): // a sector that the disk cannot read
			return r.setAside()
		case err != nil && err != io.EOF:
			return err
		case err != nil || !goOn:
			return nil
		}
	}
}
