package disk

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"
)

// Sweep removes blobs without a recorded use since before, except those for whose hash keep
// returns true, which counts as a use. It returns the number and total size of the removed blobs.
// The store must record uses, more often than the time since before.
//
// A blob that is used during the sweep is not lost. Sweep first moves the blob away, and moves it
// back if it was used in the meantime. Whoever asks for the blob while it is away is told that it
// is missing, and uploads it again.
func (s *Store) Sweep(ctx context.Context, before time.Time, keep func(hash string) bool) (blobs int, bytes int64, err error) {
	if s.options.RecordUse == 0 {
		return 0, 0, errors.New("sweeping blob store: it does not record uses, so it is unknown which blobs are unused")
	}
	err = os.MkdirAll(filepath.Join(s.dir, sweptName), 0o755)
	if err == nil {
		err = filepath.WalkDir(filepath.Join(s.dir, "blobs"), func(path string, e fs.DirEntry, err error) error {
			if err != nil || e.IsDir() {
				return errors.Join(err, ctx.Err())
			}
			info, err := e.Info()
			if errors.Is(err, fs.ErrNotExist) {
				return nil // another process is sweeping too
			}
			if err != nil {
				return err
			}
			if keep(e.Name()) {
				s.recordUse(e.Name(), info.ModTime())
				return nil
			}
			if !info.ModTime().Before(before) {
				return nil
			}
			gone, err := s.sweep(path, e.Name(), before)
			if gone {
				blobs++
				bytes += info.Size()
			}
			return err
		})
	}
	if err == nil && s.options.Packs != nil { // after the files, which makes room on a full disk
		var packed int
		var packedBytes int64
		packed, packedBytes, err = s.options.Packs.Sweep(ctx, before, keep)
		blobs, bytes = blobs+packed, bytes+packedBytes
	}
	if err != nil {
		err = fmt.Errorf("sweeping blob store: %w", err)
	}
	return blobs, bytes, err
}

// sweptName is the directory for blobs that are being removed. Blobs that a crash leaves there are
// moved back when the store is opened.
const sweptName = "swept"

// sweep removes one blob, unless it was used since before.
func (s *Store) sweep(path, name string, before time.Time) (gone bool, err error) {
	away := filepath.Join(s.dir, sweptName, name)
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

// putBack moves a blob back, unless it has been stored again in the meantime.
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
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	for _, e := range list {
		if len(e.Name()) < 2 {
			continue
		}
		if err := putBack(filepath.Join(dir, sweptName, e.Name()), filepath.Join(dir, "blobs", e.Name()[:2], e.Name())); err != nil {
			return err
		}
	}
	return nil
}
