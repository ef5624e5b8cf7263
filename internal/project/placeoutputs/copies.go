package placeoutputs

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"gavel/internal/display/words"
)

// copiesKept is how long the backup copy of a replaced file is kept.
const copiesKept = 30 * 24 * time.Hour

// Copies names the files that were saved before a result replaced them.
type Copies struct {
	Dir   string
	Paths []string // both in Dir and in the directory of the result
}

// Line returns a message that names the replaced files and the location of their copies, or "" if there are none. dir
// is prepended to each path.
func (c Copies) Line(dir string) string {
	if len(c.Paths) == 0 {
		return ""
	}
	return fmt.Sprintf("replaced %s, whose content the build did not get. The old content is saved in %s", words.Paths(below(dir, c.Paths)), c.Dir)
}

// save copies the file or link at p. It returns errChanged unless the copy has the content of the fingerprint `want`,
// because the file may change while it is read.
func (c *Copies) save(root *os.Root, p, want string) (err error) {
	if c.Dir == "" {
		if c.Dir, err = newCopiesDir(); err != nil {
			return err
		}
	}
	to := filepath.Join(c.Dir, filepath.FromSlash(p))
	if err := os.MkdirAll(filepath.Dir(to), 0o700); err != nil {
		return err
	}
	if err := copyOut(root, p, to); err != nil {
		return err
	}
	copies, err := os.OpenRoot(c.Dir)
	if err != nil {
		return err
	}
	defer copies.Close()
	if !sameContent(fingerprintAt(copies, p), want) {
		return errChanged
	}
	return nil
}

func copyOut(root *os.Root, p, to string) error {
	if target, err := root.Readlink(p); err == nil {
		return os.Symlink(target, to)
	}
	in, err := root.Open(p)
	if err != nil {
		return err
	}
	defer in.Close()
	info, err := in.Stat()
	if err != nil {
		return err
	}
	out, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, info.Mode().Perm())
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return errors.Join(err, out.Sync(), out.Close())
}

// newCopiesDir makes a directory in the user's cache, or a temporary one if the cache cannot be written.
func newCopiesDir() (string, error) {
	if all := copiesHome(); all != "" && os.MkdirAll(all, 0o700) == nil {
		if dir, err := os.MkdirTemp(all, time.Now().Format(time.DateOnly)+"-"); err == nil {
			return dir, nil
		}
	}
	return os.MkdirTemp("", "gavel-replaced-")
}

// copiesHome returns the directory with all copies, or "" if the user has no cache directory.
func copiesHome() string {
	cache, err := os.UserCacheDir()
	if err != nil {
		return ""
	}
	return filepath.Join(cache, "gavel", "replaced")
}

func removeOldCopies() {
	all := copiesHome()
	dirs, _ := os.ReadDir(all) // it may not exist
	for _, d := range dirs {
		if info, err := d.Info(); err == nil && time.Since(info.ModTime()) > copiesKept {
			_ = os.RemoveAll(filepath.Join(all, d.Name())) // the next command tries again
		}
	}
}
