package disk

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"gavel/cas"
)

// Sweep removes the blobs that have no recorded use since the time `before`. A blob stays if the callback `keep`
// returns true for its hash, and that counts as a use. Sweep returns the number and total size of the removed blobs.
//
// The store must record uses (see Options.RecordUse), at an interval shorter than the time from `before` until now.
//
// A blob that is used during the sweep is not lost. Sweep first moves the blob away, and moves it back if it was used
// in the meantime. A client that asks for the blob while it is away is told that it is missing, and uploads it again.
func (s *Store) Sweep(ctx context.Context, before time.Time, keep func(hash string) bool) (blobs int, bytes int64, err error) {
	if s.options.RecordUse == 0 {
		return 0, 0, errors.New("sweeping blob store: the store does not track blob use, so it cannot find unused blobs")
	}
	if err = s.checkDirExists(); err == nil {
		err = s.eachFile(ctx, func(d cas.Digest, used time.Time) error {
			if keep(d.Hash) {
				s.recordUse(d, used, time.Now())
				return nil
			}
			gone, err := s.sweepFile(d, before)
			if gone {
				blobs, bytes = blobs+1, bytes+d.Size
			}
			return err
		})
	}
	if err == nil && s.rows != nil { // after the files, which makes room on a full disk
		var n int
		var size int64
		n, size, err = s.rows.Sweep(ctx, before, keep)
		blobs, bytes = blobs+n, bytes+size
	}
	if err != nil {
		err = fmt.Errorf("sweeping blob store: %w", err)
	}
	return blobs, bytes, err
}

// Evict removes the blobs in ds that were not used since `before`, and returns them. Like Sweep, it does not lose a
// blob that is used concurrently. Files are removed first, which works on a full disk. The space of small blobs is
// freed only by the engine's Reclaim.
func (s *Store) Evict(ctx context.Context, ds []cas.Digest, before time.Time) (gone []cas.Digest, err error) {
	var rows []cas.Digest
	for _, d := range cas.Unique(ds) {
		removed := false
		if err = errors.Join(ctx.Err(), d.Validate()); err == nil && s.isRow(d) {
			rows = append(rows, d)
		} else if err == nil {
			removed, err = s.sweepFile(d, before)
		}
		if err != nil {
			return gone, fmt.Errorf("evicting blobs: %w", err)
		}
		if removed {
			gone = append(gone, d)
		}
	}
	if len(rows) > 0 {
		if rows, err = s.rows.Remove(rows, before); err != nil {
			err = fmt.Errorf("evicting blobs: %w", err)
		}
	}
	return append(gone, rows...), err
}

// EvictLinks is like Evict, for the files of another store in dir, whose process may be running. It is needed because a
// file that stores share through LinkFrom is freed only when every store has removed it.
func EvictLinks(ctx context.Context, dir string, ds []cas.Digest, before time.Time) error {
	_, err := (&Store{dir: dir}).Evict(ctx, ds, before)
	return err
}

// sweptName is the directory for blobs that are being removed. Blobs that a crash leaves there are
// moved back when the store is opened.
const sweptName = "swept"

// sweepFile removes a blob's file, unless the blob was used since `before`.
func (s *Store) sweepFile(d cas.Digest, before time.Time) (gone bool, err error) {
	path, away := s.path(d), filepath.Join(s.dir, sweptName, d.Hash)
	if info, err := os.Lstat(path); err != nil || info.Size() != d.Size || !info.ModTime().Before(before) {
		return false, ignoreAbsent(err)
	}
	if err := os.MkdirAll(filepath.Dir(away), 0o755); err != nil { // an earlier release has made the store without it
		return false, err
	}
	if err := os.Rename(path, away); err != nil {
		return false, ignoreAbsent(err)
	}
	info, err := os.Lstat(away)
	if err != nil {
		return false, ignoreAbsent(err) // another process has just opened the store and moved it back
	}
	if !info.ModTime().Before(before) {
		return false, putBack(away, path)
	}
	return true, ignoreAbsent(os.Remove(away))
}

func ignoreAbsent(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// putBack moves a blob back from the swept directory, unless the blob has been stored again in the meantime.
func putBack(away, path string) error {
	if err := os.Link(away, path); err != nil && !errors.Is(err, fs.ErrExist) {
		return ignoreAbsent(err)
	}
	return ignoreAbsent(os.Remove(away))
}

// restoreSwept moves back the blobs that a crash has left in the directory, because they may have
// been used. The next sweep checks them again.
func restoreSwept(dir string) error {
	list, err := os.ReadDir(filepath.Join(dir, sweptName))
	if err != nil {
		return ignoreAbsent(err)
	}
	for _, e := range list {
		if len(e.Name()) < 2 {
			continue
		}
		if err := putBack(filepath.Join(dir, sweptName, e.Name()), pathIn(dir, e.Name())); err != nil {
			return err
		}
	}
	return nil
}
