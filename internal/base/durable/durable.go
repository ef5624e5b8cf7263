// Package durable writes files atomically: it writes a temporary file in the same directory, and renames it when it is
// complete. A reader sees either the old file or the whole new one. The same is true after a crash, unless the caller
// asks for fewer syncs. The package never creates directories, and never removes the temporary files that a crash
// leaves.
package durable

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
)

// Sync selects which data is flushed to the disk before a write returns.
type Sync int

// These are the values of Sync, from the safest to the fastest.
const (
	SyncAll     Sync = iota // the content and the name
	SyncContent             // a power cut may bring the old file back
	SyncNothing             // a power cut may damage the file
)

// Ordinary is the file mode for a user's own output files. It is the only mode to which the umask is applied, as with
// any other tool.
const Ordinary fs.FileMode = 0o666

// File contains the options for writing a file atomically.
type File struct {
	Temp string      // pattern of the temporary name, as for os.CreateTemp
	Mode fs.FileMode // whatever the umask, except Ordinary; without one, only the owner may read and write
	Sync Sync
	New  bool // a file that is there stays, and the error wraps fs.ErrExist
}

// Write writes content to path.
func (f File) Write(path string, content []byte) error {
	return f.Stream(path, func(w io.Writer) error { _, err := w.Write(content); return err })
}

// Stream calls fill to produce the new content of the file at path. If fill fails, the file is left unchanged.
func (f File) Stream(path string, fill func(io.Writer) error) error {
	dir := filepath.Dir(path)
	temp, err := f.create(dir)
	if err != nil {
		return err
	}
	defer os.Remove(temp.Name()) // does nothing once it is renamed
	err = fill(temp)
	if err == nil && f.Mode != 0 && f.Mode != Ordinary {
		err = temp.Chmod(f.Mode)
	}
	if err == nil && f.Sync != SyncNothing {
		err = temp.Sync()
	}
	if err = errors.Join(err, temp.Close()); err != nil {
		return err
	}
	name := os.Rename
	if f.New {
		name = os.Link // unlike a rename, it fails where the name is taken
	}
	if err := name(temp.Name(), path); err != nil || f.Sync != SyncAll {
		return err
	}
	if err := SyncDir(dir); err != nil {
		return fmt.Errorf("syncing %s: %w", dir, err)
	}
	return nil
}

// Output writes a file that the user has named for a command's output. That may be a link, a pipe or a device, so Output
// writes in place, as a shell's > does. If the write fails, it removes a regular file, so that no part of one stays.
func Output(path string, fill func(io.Writer) error) error {
	out, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, Ordinary)
	if err != nil {
		return err
	}
	if err = errors.Join(fill(out), out.Close()); err == nil {
		return nil
	}
	if info, absent := os.Lstat(path); absent == nil && info.Mode().IsRegular() {
		return errors.Join(err, os.Remove(path))
	}
	return err
}

// create makes the temporary file.
func (f File) create(dir string) (*os.File, error) {
	if f.Mode != Ordinary {
		return os.CreateTemp(dir, f.Temp)
	}
	name := strings.TrimSuffix(f.Temp, "*") + strconv.FormatUint(rand.Uint64(), 36)
	return os.OpenFile(filepath.Join(dir, name), os.O_RDWR|os.O_CREATE|os.O_EXCL, Ordinary)
}

// SyncDir flushes a directory's entries to the disk, so that they survive a crash. It does nothing on Windows, which
// can only sync files that are open for writing.
func SyncDir(path string) error {
	if runtime.GOOS == "windows" {
		return nil
	}
	d, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
