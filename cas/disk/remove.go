package disk

import (
	"context"
	"fmt"
	"io/fs"
	"math"
	"os"
	"time"

	"gavel/cas"
)

// Collect removes the blobs for which unwanted returns true, and returns their
// number and total size. A dry run only counts them. A process that has a removed
// blob open can still read it. A power cut may bring a removed blob back, complete.
func (s *Store) Collect(ctx context.Context, unwanted func(hash string, info fs.FileInfo) bool, dry bool) (blobs int, bytes int64, err error) {
	err = s.eachOrFail(ctx, func(d cas.Digest, used time.Time) error {
		if !unwanted(d.Hash, blobInfo{d, used}) {
			return nil
		}
		blobs, bytes = blobs+1, bytes+d.Size
		if dry {
			return nil
		}
		return s.remove(d)
	})
	if err != nil {
		err = fmt.Errorf("collecting blobs: %w", err)
	}
	return blobs, bytes, err
}

// eachOrFail is like Each, but fails if the store's directory is gone.
func (s *Store) eachOrFail(ctx context.Context, visit func(d cas.Digest, used time.Time) error) error {
	if err := s.checkDirExists(); err != nil {
		return err
	}
	return s.Each(ctx, visit)
}

// remove removes a blob, regardless of when it was last used.
func (s *Store) remove(d cas.Digest) error {
	if !s.isRow(d) {
		return ignoreAbsent(os.Remove(s.path(d)))
	}
	_, err := s.rows.Remove([]cas.Digest{d}, time.Unix(0, math.MaxInt64))
	return err
}

// blobInfo describes a blob as a file whose modification time is the blob's last use.
type blobInfo struct {
	digest cas.Digest
	used   time.Time
}

func (b blobInfo) Name() string       { return b.digest.Hash }
func (b blobInfo) Size() int64        { return b.digest.Size }
func (b blobInfo) Mode() fs.FileMode  { return 0o444 }
func (b blobInfo) ModTime() time.Time { return b.used }
func (b blobInfo) IsDir() bool        { return false }
func (b blobInfo) Sys() any           { return nil }
