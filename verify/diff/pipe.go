package diff

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
)

// OpenFileTrees opens two files as single-file trees, in which each file is named `as`. The caller must close both
// trees. A file may be a pipe, such as a shell's <(command), which is read once to its end.
func OpenFileTrees(ctx context.Context, a, b, as string) (x, y *FileTree, err error) {
	infoA, errA := os.Stat(a)
	infoB, errB := os.Stat(b)
	if err := errors.Join(errA, errB); err != nil {
		return nil, nil, err
	}
	if streams(infoA) && os.SameFile(infoA, infoB) {
		if x, err = openFileTree(ctx, a, as, infoA); err != nil {
			return nil, nil, err
		}
		return x, &FileTree{treeOwnedFile{x.file}, as, x.info}, nil
	}
	// One program may write to both pipes at the same time, so read them at the same time too.
	first := make(chan struct{})
	go func() {
		defer close(first)
		x, errA = openFileTree(ctx, a, as, infoA)
	}()
	y, errB = openFileTree(ctx, b, as, infoB)
	<-first
	if err := errors.Join(errA, errB); err != nil {
		for _, t := range []*FileTree{x, y} {
			if t != nil {
				err = errors.Join(err, t.Close())
			}
		}
		return nil, nil, err
	}
	return x, y, nil
}

func openFileTree(ctx context.Context, path, as string, info os.FileInfo) (*FileTree, error) {
	if !streams(info) {
		return OpenFileTree(path, as)
	}
	content, err := readStream(ctx, path)
	if err != nil {
		return nil, fmt.Errorf("reading %s: %w", Quote(path), err)
	}
	return &FileTree{content, as, info}, nil
}

// streams reports whether a file can be read only once, because it is a pipe or a socket.
func streams(info os.FileInfo) bool { return info.Mode()&(os.ModeNamedPipe|os.ModeSocket) != 0 }

// readStream reads to the end, or until ctx ends, because opening a pipe waits for its writer.
func readStream(ctx context.Context, path string) (OpenFile, error) {
	type result struct {
		content *spooled
		err     error
	}
	done := make(chan result, 1)
	go func() {
		f, err := openStream(path)
		if err != nil {
			done <- result{err: err}
			return
		}
		stop := context.AfterFunc(ctx, func() { f.Close() }) // ends the reading below
		defer stop()
		s := newSession(ctx, Options{MaxDecompressedBytes: maxExportBytes})
		content, err := s.spool(f)
		if errors.Is(err, errBound) {
			err = fmt.Errorf("%w: the input from the pipe is larger than %d bytes. Write it to a file first", errBound, int64(maxExportBytes))
		}
		done <- result{content, errors.Join(err, closeOnce(f))}
	}()
	select {
	case <-ctx.Done():
		return nil, ctx.Err()
	case r := <-done:
		if r.err != nil {
			return nil, r.err
		}
		return r.content, nil
	}
}

func closeOnce(f io.Closer) error {
	if err := f.Close(); !errors.Is(err, os.ErrClosed) {
		return err
	}
	return nil
}

// openStream opens a pipe. Some shells use a socket instead, which cannot be opened by name; then
// the path ends with the number of an open descriptor.
func openStream(path string) (*os.File, error) {
	f, err := os.Open(path)
	if !errors.Is(err, syscall.ENXIO) {
		return f, err
	}
	if path == "/dev/stdin" {
		return os.Stdin, nil
	}
	number, errNumber := strconv.Atoi(filepath.Base(path))
	if dir := filepath.Dir(path); errNumber != nil || dir != "/dev/fd" && dir != "/proc/self/fd" {
		return nil, err
	}
	return os.NewFile(uintptr(number), path), nil
}
