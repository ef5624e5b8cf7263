package actioncache

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/cas/small"
	"gavel/internal/durable"
	"gavel/internal/format"
	"gavel/raftfsm/wire"
)

// files names, reads and mirrors the files of the cache.
type files struct{ config *Config }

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

// read is read for an entry whose loss costs one more build.
func (s files) read(path string) *entry {
	e, err := read(path)
	if err != nil {
		s.config.Log.Warn("an entry of the action cache cannot be read", "path", path, "error", err)
	}
	return e
}

// unwritten returns what a client is told after a write has failed.
func (s files) unwritten(err error) error {
	s.config.Log.Error("writing to the action cache", "error", err)
	return cmp.Or(s.config.Copies.Failed(err), status.Error(codes.Internal, "the action cache cannot be written; ask the farm's operator"))
}

// write replaces files of one directory as a whole, by links to one new file. So a use of one keeps all
// from a sweep. An entry that a crash takes away costs one more build.
func write(raw []byte, paths ...string) error {
	dir := filepath.Dir(paths[0])
	temp := dir + "/.new-" + rand.Text()
	err := small.Create(temp, 0o600, raw, nil)
	if errors.Is(err, fs.ErrNotExist) {
		if err = os.MkdirAll(dir, 0o755); err == nil {
			err = small.Create(temp, 0o600, raw, nil)
		}
	}
	for _, path := range paths[1:] {
		if err == nil && os.Link(temp, path) != nil { // there is an older entry, or the file system has no links
			err = write(raw, path)
		}
	}
	if err == nil {
		err = os.Rename(temp, paths[0])
	}
	if err != nil {
		_ = os.Remove(temp) // if this fails too, a sweep removes the file
	}
	return err
}

// put is write for one file. It syncs a withdrawal, because after its loss a false upload would answer again.
func put(e *entry, path string) error {
	if e.judgement().GetDiffers() == "" {
		return write(wire.Encode(e), path)
	}
	dir := filepath.Dir(path)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	return errors.Join(durable.File{Temp: ".new-*"}.Write(path, wire.Encode(e)), durable.SyncDir(filepath.Dir(dir)))
}

// useEvery is how often an entry's use is recorded.
const useEvery = 10 * time.Minute

// use records in the file's time that an entry is used.
func (s files) use(path string) {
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
		if err != nil || e.IsDir() || e.Name() == format.Name {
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
