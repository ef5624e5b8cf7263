package cluster

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"gavel/cmd/gavel/cli"
	"gavel/internal/node/backup"
)

// standardStream is the file name that means standard input or standard output.
const standardStream = "-"

// source is a backup to read: a file, or standard input.
type source struct {
	path  string
	stdin io.Reader
}

func (s source) name() string {
	if s.path == standardStream {
		return "standard input"
	}
	return s.path
}

// read passes the backup to parse. The reading is aborted when ctx ends.
func (s source) read(ctx context.Context, parse func(io.Reader) (*backup.Head, error)) (*backup.Head, error) {
	from, err := s.open()
	if err != nil {
		return nil, cli.Refused(err)
	}
	defer from.Close()
	defer context.AfterFunc(ctx, func() { _ = from.Close() })() // nothing is written to it
	head, err := parse(bufio.NewReader(from))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", s.name(), cmp.Or(ctx.Err(), err))
	}
	return head, nil
}

func (s source) open() (io.ReadCloser, error) {
	if s.path != standardStream {
		return os.Open(s.path)
	}
	if f, ok := s.stdin.(*os.File); ok && cli.IsTerminal(f) {
		return nil, errors.New("standard input is a terminal: name the backup's file, or add <FILE")
	}
	// Closing standard input would not end a read that waits. Closing this pipe does.
	r, w := io.Pipe()
	go func() {
		_, err := io.Copy(w, s.stdin)
		w.CloseWithError(err)
	}()
	return r, nil
}

// writeStandardOutput lets write fill standard output. If that is a file, it becomes private and is synced, like a
// backup that has a name. Nothing is written to a file that others can still read.
func writeStandardOutput(term *cli.Terminal, write func(io.Writer) error) error {
	f, ok := cli.Underlying(term.Out).(*os.File)
	if !ok {
		return write(term.Out)
	}
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if !info.Mode().IsRegular() {
		return write(f)
	}
	if mode := info.Mode().Perm(); mode&0o077 != 0 {
		if err := f.Chmod(mode &^ 0o077); err != nil {
			return fmt.Errorf("a backup has private keys, and its file cannot be made private: %w. Redirect the output to a new file of your own", err)
		}
	}
	if err := write(f); err != nil {
		return err
	}
	return f.Sync()
}
