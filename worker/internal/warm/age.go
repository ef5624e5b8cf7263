//go:build linux

package warm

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

// longAgo is the date of all that a cache has, in seconds since 1970: the last day of 1979, before any input.
// Cargo, make and ninja then do again what depends on a source.
const longAgo = 315_446_400

// byDate are the beginnings of the entries in Go's cache whose keys have only the dates and sizes of files: the index
// of a package, and the list of what a test has read.
var byDate = [][]byte{[]byte("go index "), []byte("# test log\n")}

// age dates all below dir back, and removes the entries of Go's cache that an edit would not outdate. It follows no
// link, and nobody changes dir meanwhile.
func age(ctx context.Context, dir string) error {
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
		case e.Type().IsRegular() && strings.HasSuffix(path, "-d") && keyedByDate(path):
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

func keyedByDate(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return true // it is only a cache
	}
	defer f.Close()
	head := make([]byte, 16)
	n, _ := f.Read(head) // what cannot be read here, Go cannot read either
	return slices.ContainsFunc(byDate, func(mark []byte) bool { return bytes.HasPrefix(head[:n], mark) })
}
