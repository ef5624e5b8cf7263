package placeoutputs

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"syscall"

	"gavel/cas/tree"
	"gavel/internal/project/upload"
)

// prepare does the writes that need room, before any file is replaced or removed. It copies each result to a temporary
// file near its place, and saves the files that need a copy. So a full disk leaves the directory as it was.
//
// It returns only an error that says that there is no room. Any other error occurs again when its file is put in place,
// and stops only that file.
func (pl *placer) prepare(results []upload.Made) error {
	for _, m := range results {
		if m.Type == tree.Dir || pl.baseline[m.Path] == fingerprint(m.Entry) {
			continue
		}
		var err error
		if dir, ok := nearestDir(pl.root, m.Path); ok && m.Type == tree.File {
			temp := tempIn(dir)
			if err = copyIn(pl.root, temp, m); err == nil {
				pl.prepared[m.Path] = temp
			} else {
				_ = pl.root.Remove(temp) // it may not exist
			}
		}
		if !lacksRoom(err) && pl.needsCopy(m) && pl.baseline.intact(pl.root, m.Path) {
			err = pl.saveOnce(m.Path)
		}
		if lacksRoom(err) {
			_ = os.RemoveAll(pl.left.Copies.Dir) // the originals stay
			return fmt.Errorf("writing %s: %w. No file was replaced", filepath.Join(pl.dir, m.Path), err)
		}
	}
	return nil
}

// saveOnce saves a copy of the file at p. A second call returns the first call's result.
func (pl *placer) saveOnce(p string) error {
	err, tried := pl.saved[p]
	if !tried {
		err = pl.left.Copies.save(pl.root, p, pl.baseline[p])
		pl.saved[p] = err
	}
	return err
}

// nearestDir returns the deepest existing directory above p. ok is false if the way there has a link or a file.
func nearestDir(root *os.Root, p string) (dir string, ok bool) {
	dir = "."
	for name := range strings.SplitSeq(path.Dir(p), "/") {
		info, err := root.Lstat(path.Join(dir, name))
		if err != nil || !info.IsDir() {
			return dir, errors.Is(err, fs.ErrNotExist)
		}
		dir = path.Join(dir, name)
	}
	return dir, true
}

func tempIn(dir string) string { return path.Join(dir, ".gavel-"+rand.Text()) }

func lacksRoom(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) || errors.Is(err, syscall.EFBIG)
}
