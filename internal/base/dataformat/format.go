// Package dataformat maintains a format mark in each directory of a node. The mark is a file with the number of the newest
// data format that was written there. The package refuses a directory whose format is newer than this release can read.
// It never lowers a mark, and never changes a directory that it refuses.
package dataformat

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"gavel/internal/base/machinefault"
	"gavel/internal/base/userinput"
)

const (
	// Current is the format that this release writes, raftfsm.DataFormat. It reads every older one.
	Current = 16
	// Name is the name of the file that contains the format mark. A directory without this file has format 9 or older.
	Name = "data-format"
	// tempPrefix begins the name of a mark that is still being written.
	tempPrefix = "." + Name + "-"
	// maxMarkBytes limits the size of a format mark's file. It is enough for a number in UTF-16 with many blank lines.
	maxMarkBytes = 1 << 10
)

// ErrRefused is wrapped by the errors for a newer format and for a mark that cannot be read.
var ErrRefused = errors.New("this gavel cannot use the directory's data format")

// refusal is an error that matches ErrRefused and has its own message.
type refusal string

func (r refusal) Error() string { return string(r) }
func (r refusal) Unwrap() error { return ErrRefused }

// IsMark reports whether a file's name is that of a mark, or of one that is still being written.
func IsMark(name string) bool { return name == Name || strings.HasPrefix(name, tempPrefix) }

// Check returns an error if this release must not open one of the directories. They need not
// exist. It writes nothing.
func Check(dirs ...string) error {
	for _, dir := range dirs {
		if _, err := read(dir); err != nil {
			return err
		}
	}
	return nil
}

// read returns the format of a directory that this release may open, or 0 if it has no mark.
func read(dir string) (uint64, error) {
	path := filepath.Join(dir, Name)
	raw, err := readFile(path)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return 0, nil
	}
	if errors.Is(err, fs.ErrPermission) {
		return 0, refusal(fmt.Sprintf("the data format of %s cannot be read (%v): run gavel as the directory's owner", dir, err))
	}
	if machinefault.Is(err) {
		return 0, fmt.Errorf("reading the data format of %s: %w", dir, err)
	}
	var found uint64
	if err == nil {
		found, err = parse(raw)
	}
	if err != nil {
		return 0, refusal(fmt.Sprintf("the mark %s is damaged (%v): write into it the data format that `gavel version` shows for the newest release that has used the directory", path, err))
	}
	if found > Current {
		return 0, refusal(fmt.Sprintf("%s has data format %d, but this gavel reads formats up to %d: use a release whose `gavel version` shows data format %d or newer", dir, found, Current, found))
	}
	return found, nil
}

// readFile reads a mark's file. It does not wait for a pipe.
func readFile(path string) ([]byte, error) {
	switch info, err := os.Stat(path); {
	case err != nil:
		return nil, err
	case !info.Mode().IsRegular():
		return nil, errors.New("it is not a regular file")
	case info.Size() > maxMarkBytes:
		return nil, fmt.Errorf("it has more than %d bytes", maxMarkBytes)
	}
	return os.ReadFile(path)
}

// parse reads a format's number, however an editor has saved it.
func parse(raw []byte) (uint64, error) {
	text, err := userinput.Text(raw)
	if err != nil {
		return 0, userinput.ErrNotText
	}
	word := strings.TrimSpace(string(text))
	n, err := strconv.ParseUint(word, 10, 64)
	if err != nil || n == 0 {
		return 0, fmt.Errorf("it contains %.20q, want a positive number", word)
	}
	return n, nil
}
