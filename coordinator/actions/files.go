package actions

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"gavel/raftfsm/wire"
)

// read returns an entry, or nil if there is none.
func read(path string) (*entry, error) {
	raw, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	e := new(entry)
	if err == nil {
		err = wire.Decode(raw, e)
	}
	if err != nil {
		return nil, err
	}
	return e, nil
}

// write replaces a file as a whole. An entry that a crash takes away costs one more build.
func write(path string, raw []byte) error {
	dir := filepath.Dir(path)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	f, err := os.CreateTemp(dir, ".new-*")
	if err != nil {
		return err
	}
	_, err = f.Write(raw)
	if err = errors.Join(err, f.Close()); err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return nil
}

// useEvery is how often an entry's use is recorded.
const useEvery = 10 * time.Minute

// use records in the file's time that an entry is used.
func (s *Server) use(path string) {
	if err := usedAt(path, time.Now()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.config.Log.Warn("the use of an entry of the action cache cannot be recorded", "path", path, "error", err)
	}
}

// Sweep removes the entries that were not used since a time, and what a crash left behind.
func (s *Server) Sweep(ctx context.Context, before time.Time) error {
	return filepath.WalkDir(s.config.Dir, func(path string, e fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil // the cache is empty, or another coordinator sweeps too
		}
		if err != nil || e.IsDir() {
			return errors.Join(err, ctx.Err())
		}
		info, err := e.Info()
		if err == nil && info.ModTime().Before(before) {
			err = os.Remove(path)
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	})
}
