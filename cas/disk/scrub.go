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

// Scrub reads every blob without recording a use. It sets damaged ones aside and names them to damaged.
// pace is told how much was read, and returns false when ctx has ended. Scrub goes on after a blob that it
// cannot read, and returns the first such error.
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

// scrubFile returns an error that wraps cas.ErrNotFound if it has set the blob aside.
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
