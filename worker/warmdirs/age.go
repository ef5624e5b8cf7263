//go:build linux

package warmdirs

import (
	"bytes"
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// All inputs of all builds have the same date, so a tool that goes by dates cannot see an edit. It would take its old
// work for new sources, on every worker alike. This file prevents that.

// longAgo is the modification time that all files in a cache get, in seconds since 1970. It is the last day of 1979,
// before any input. Cargo, make and ninja then rebuild everything that depends on a source file.
const longAgo = 315_446_400

// byDate lists the prefixes of the entries in Go's build cache that are keyed only by file times and sizes. These are a
// package's index, and the list of files that a test has read.
var byDate = [][]byte{[]byte("go index "), []byte("# test log\n")}

// backdate sets the modification time of everything below dir to longAgo. It also removes the entries of Go's build cache
// that an edited source would not invalidate. It follows no symlinks. Nothing else may change dir during the call.
func backdate(ctx context.Context, dir string) error {
	var changed []string
	err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := e.Info()
		switch {
		case err != nil:
			return err
		case info.ModTime().Unix() == longAgo:
		case e.Type().IsRegular() && isGoOutput(path) && keyedByDate(path):
			return os.Remove(path)
		default:
			changed = append(changed, path)
		}
		return ctx.Err()
	})
	when := []unix.Timespec{{Sec: longAgo}, {Sec: longAgo}}
	for i := 0; err == nil && i < len(changed); i++ {
		err = unix.UtimesNanoAt(unix.AT_FDCWD, changed[i], when, unix.AT_SYMLINK_NOFOLLOW)
	}
	return err
}

// backdateLink sets the modification time of a symlink below root to longAgo.
func backdateLink(root *os.Root, name string) error {
	dir, err := root.Open(filepath.Dir(name))
	if err != nil {
		return err
	}
	defer dir.Close()
	when := []unix.Timespec{{Sec: longAgo}, {Sec: longAgo}}
	return unix.UtimesNanoAt(int(dir.Fd()), filepath.Base(name), when, unix.AT_SYMLINK_NOFOLLOW)
}

func keyedByDate(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return true // it is only a cache
	}
	defer f.Close()
	return beginsByDate(f)
}

// isGoOutput reports whether a file has the name of an output in Go's build cache.
func isGoOutput(path string) bool { return strings.HasSuffix(path, "-d") }

// beginsByDate reports whether a file begins with one of the prefixes in byDate.
func beginsByDate(f *os.File) bool {
	head := make([]byte, 16)
	n, _ := f.ReadAt(head, 0) // what cannot be read here, Go cannot read either
	return slices.ContainsFunc(byDate, func(mark []byte) bool { return bytes.HasPrefix(head[:n], mark) })
}
