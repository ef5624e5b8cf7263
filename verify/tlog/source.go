package tlog

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	slashpath "path"
	"path/filepath"
	"syscall"

	"gavel/internal/base/hostos"
)

// ErrTooLarge says that a file is larger than the limit given to Read.
var ErrTooLarge = errors.New("too large")

// NotRegularError says that something other than a regular file is at a path. It matches
// fs.ErrNotExist.
type NotRegularError struct{ What string }

func (e *NotRegularError) Error() string { return e.What }

// Is reports a match with fs.ErrNotExist.
func (e *NotRegularError) Is(target error) bool { return target == fs.ErrNotExist }

// Lacking briefly describes an error from Source.Read: the file is missing, larger than limit, or not a regular file.
// It returns "" for any other error and for nil.
func Lacking(err error, limit int64) string {
	odd := new(NotRegularError)
	switch {
	case errors.As(err, &odd):
		return odd.Error()
	case errors.Is(err, ErrTooLarge):
		return fmt.Sprintf("more than %d bytes", limit)
	case errors.Is(err, fs.ErrNotExist):
		return "no such file"
	}
	return ""
}

// Source reads files of a log's directory, local or remote. Read returns a file's whole content.
// It returns fs.ErrNotExist if there is no file, a NotRegularError if something else is there, and
// ErrTooLarge if the file has more than limit bytes. Callers must check the content.
type Source interface {
	Read(ctx context.Context, path string, limit int64) ([]byte, error)
}

// openInside opens a regular file below dir, and returns its size too.
func openInside(dir, path string) (*os.File, int64, error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, 0, err
	}
	defer func() { _ = root.Close() }()
	f, err := root.OpenFile(filepath.FromSlash(path), os.O_RDONLY|hostos.NonBlocking, 0) // a fifo would never open
	if err != nil {
		return nil, 0, explainOpenError(root, path, err)
	}
	info, err := f.Stat()
	if err == nil {
		err = regular(path, info)
	}
	if err != nil {
		_ = f.Close()
		return nil, 0, err
	}
	return f, info.Size(), nil
}

// regular returns an error unless info describes a regular file.
func regular(path string, info fs.FileInfo) error {
	switch {
	case info.Mode().IsRegular():
		return nil
	case info.IsDir():
		return fmt.Errorf("%s is %w", path, &NotRegularError{"a directory"})
	}
	return fmt.Errorf("%s is %w", path, &NotRegularError{"a pipe, a socket or a device"})
}

// explainOpenError returns a NotRegularError if a file failed to open because it is a socket, or because its path contains a
// link that cannot be followed. Otherwise it returns err.
func explainOpenError(root *os.Root, path string, err error) error {
	if errors.Is(err, fs.ErrPermission) {
		return err
	}
	for on := path; on != "."; on = slashpath.Dir(on) {
		if info, not := root.Lstat(filepath.FromSlash(on)); not == nil && info.Mode()&fs.ModeSymlink != 0 {
			return fmt.Errorf("%s is %w", on, &NotRegularError{"a link that leads out of the log, or nowhere"})
		}
	}
	if errors.Is(err, syscall.ENXIO) {
		return fmt.Errorf("%s is %w", path, &NotRegularError{"a pipe, a socket or a device"})
	}
	return err
}

func readBounded(r io.Reader, limit int64) ([]byte, error) { return readSized(r, 0, limit) }

// readSized reads all of r. The error wraps ErrTooLarge if r has more than limit bytes. If r has the expected size,
// readSized needs only one allocation and two reads.
func readSized(r io.Reader, expected, limit int64) ([]byte, error) {
	content := bytes.NewBuffer(make([]byte, 0, min(expected, limit)+bytes.MinRead))
	n, err := content.ReadFrom(io.LimitReader(r, limit+1))
	if err != nil {
		return nil, err
	}
	if n > limit {
		return nil, fmt.Errorf("%w: more than %d bytes", ErrTooLarge, limit)
	}
	return content.Bytes(), nil
}

// ReadCheckpoint reads the published checkpoint of a log, still unverified (see
// Trust.Open).
func ReadCheckpoint(ctx context.Context, from Source) ([]byte, error) {
	return from.Read(ctx, CheckpointPath, MaxNoteBytes)
}
