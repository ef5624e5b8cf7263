package disk

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"gavel/cas"
)

// Each calls visit for every blob with the time of its last recorded use, until visit fails. visit may use the store.
func (s *Store) Each(ctx context.Context, visit func(d cas.Digest, used time.Time) error) error {
	if s.rows != nil {
		err := s.rows.Each(func(d cas.Digest, used time.Time) error {
			if err := ctx.Err(); err != nil {
				return err
			}
			return visit(d, used)
		})
		if err != nil {
			return err
		}
	}
	return s.eachFile(ctx, visit)
}

func (s *Store) eachFile(ctx context.Context, visit func(d cas.Digest, used time.Time) error) error {
	return Walk(ctx, filepath.Join(s.dir, "blobs"), func(_ string, info fs.FileInfo) error {
		d, err := cas.NewDigest(info.Name(), info.Size())
		if err != nil {
			return nil // the file is no blob
		}
		return visit(d, info.ModTime())
	})
}

// UsedAt reports whether the store has a blob, and sets the blob's last-use time to `at`. A recorded time that is later
// or only slightly earlier stays. UsedAt fails if the store's directory is gone.
func (s *Store) UsedAt(d cas.Digest, at time.Time) (bool, error) {
	if rest, err := s.notSmall([]cas.Digest{d}, at); err != nil || len(rest) == 0 {
		return err == nil, err
	}
	there, err := s.useFile(d, at)
	if err == nil && !there {
		err = s.checkDirExists()
	}
	if err != nil {
		return false, fmt.Errorf("looking for blob %s: %w", d, err)
	}
	return there, nil
}

// Walk calls visit for every file below dir, with the name of the directory that holds the file.
// Files may come and go meanwhile, and dir need not exist.
func Walk(ctx context.Context, dir string, visit func(parent string, info fs.FileInfo) error) error {
	return filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return errors.Join(ignoreAbsent(err), ctx.Err())
		}
		info, err := e.Info()
		if err != nil {
			return ignoreAbsent(err)
		}
		return visit(filepath.Base(filepath.Dir(path)), info)
	})
}
