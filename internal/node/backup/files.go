package backup

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
)

// Copy adds the file at from to the backup, up to its current length, and returns that length. The error wraps
// fs.ErrNotExist if the file is gone.
func (w *Writer) Copy(name, from string) (size int64, _ error) {
	f, err := os.Open(from)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), w.Add(File{name, info.Size(), info.Mode(), info.ModTime()}, f)
}

// CopyTree adds the files below a directory that is in use. It leaves out files that vanish meanwhile,
// temporary ones, whose names begin with a dot, and the files and directories for which skip is true.
// skip gets paths below dir, with slashes. A symbolic link is followed.
func (w *Writer) CopyTree(prefix, dir string, skip func(path string) bool) error {
	return w.copyTree(prefix, dir, "", skip)
}

func (w *Writer) copyTree(prefix, dir, below string, skip func(string) bool) error {
	entries, err := os.ReadDir(filepath.Join(dir, below))
	for _, e := range entries {
		name := path.Join(below, e.Name())
		if strings.HasPrefix(e.Name(), ".") || e.Name() == "lost+found" || skip != nil && skip(name) {
			continue
		}
		info, err := os.Stat(filepath.Join(dir, name))
		if err == nil && info.IsDir() {
			if err = w.Add(File{prefix + name, 0, info.Mode(), info.ModTime()}, nil); err == nil { // a store needs its empty ones
				err = w.copyTree(prefix, dir, name, skip)
			}
		} else if err == nil && info.Mode().IsRegular() {
			_, err = w.Copy(prefix+name, filepath.Join(dir, name))
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// Unpack reads a backup into a directory. It syncs nothing. After an error the caller removes what is there.
func Unpack(from io.Reader, dir string) (*Head, error) {
	return Read(from, func(f File, content io.Reader) error {
		to := filepath.Join(dir, filepath.FromSlash(f.Name))
		if f.Mode.IsDir() {
			return os.MkdirAll(to, f.Mode.Perm()|0o700)
		}
		if err := os.MkdirAll(filepath.Dir(to), 0o700); err != nil {
			return err
		}
		if err := os.Remove(to); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		out, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, f.Mode)
		if err != nil {
			return err
		}
		_, err = io.Copy(out, content)
		return errors.Join(err, out.Close(), os.Chtimes(to, f.Modified, f.Modified)) // a store takes the time for the last use
	})
}
