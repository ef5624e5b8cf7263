package disk

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"syscall"
	"time"

	"gavel/cas"
)

// scrubPartBytes is how much of a large blob Scrub reads between two pauses.
const scrubPartBytes = 1 << 20

// Scrub reads every blob to find damage, without recording a use. It removes each damaged blob from the store and
// passes its digest to damaged. It calls pace with the number of bytes read; pace returns false when ctx has ended.
// Scrub continues after a blob that it cannot read, and returns the first such error.
func (s *Store) Scrub(ctx context.Context, pace func(bytes int64) bool, damaged func(cas.Digest)) (first error) {
	report := func(d cas.Digest, err error) error {
		if errors.Is(err, cas.ErrNotFound) {
			damaged(d)
		} else {
			first = cmp.Or(first, err)
		}
		return ctx.Err()
	}
	var rowsErr error
	if s.rows != nil {
		rowsErr = s.rows.Each(func(d cas.Digest, _ time.Time) error {
			err := s.rows.Check(d)
			pace(d.Size)
			return report(d, err)
		})
	}
	err := s.eachFile(ctx, func(d cas.Digest, _ time.Time) error { return report(d, s.scrubFile(d, pace)) })
	return cmp.Or(err, rowsErr, first)
}

// scrubFile verifies the file of one blob. If the blob was damaged and has been moved away, the error wraps
// cas.ErrNotFound.
func (s *Store) scrubFile(d cas.Digest, pace func(int64) bool) error {
	f, err := os.Open(s.path(d))
	if err != nil {
		return ignoreAbsent(err)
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
