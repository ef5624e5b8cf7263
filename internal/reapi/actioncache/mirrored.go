package actioncache

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"time"

	"gavel/cas"
	"gavel/cas/disk"
	"gavel/coordinator/mirror"
	"gavel/raftfsm/wire"
)

// Mirrored mirrors the cache in dir, and returns the shelf for Config.Copies.
func Mirrored(m *mirror.Mirror, dir string, retain time.Duration) *mirror.Shelf {
	return m.Add("actions", local(dir), retain)
}

func keysOf(paths []string) (keys []string) {
	for _, path := range paths {
		keys = append(keys, filepath.Base(path))
	}
	return keys
}

// fetch brings this machine's files up to every write that has returned.
func (s files) fetch(ctx context.Context, paths ...string) error {
	if s.config.Copies == nil {
		return nil
	}
	return s.config.Copies.Fetch(ctx, keysOf(paths)...)
}

// spread sends files to the other coordinators.
func (s files) spread(ctx context.Context, paths ...string) error {
	if s.config.Copies == nil {
		return nil
	}
	return s.config.Copies.Spread(ctx, keysOf(paths)...)
}

// local is a directory as a mirror.Local whose keys are the names of entries' files. Only lists of uploads have
// versions above 1: a coordinator that misses a newer result of the farm still has one that the farm delivered.
type local string

var entryName = regexp.MustCompile(`^[0-9a-f]{64}(-[0-9a-f]{64})?$`)

func (l local) path(key string) (string, error) {
	if !entryName.MatchString(key) {
		return "", fmt.Errorf("%.80q is not the key of an action's result", key)
	}
	return filepath.Join(string(l), key[:2], key), nil
}

func (l local) Version(key string, used time.Time) (uint64, error) {
	path, err := l.path(key)
	if err == nil {
		err = usedAt(path, used)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	return versionOf(path), err
}

// versionOf returns the version of a file that exists. A damaged list counts as absent, so that it is copied again.
func versionOf(path string) uint64 {
	if !isList(filepath.Base(path)) {
		return 1
	}
	return readList(path).Version
}

func (l local) Open(_ context.Context, key string, _ uint64) (io.ReadCloser, int64, error) {
	path, err := l.path(key)
	if err != nil {
		return nil, 0, err
	}
	e, _ := read(path)
	if e == nil { // also if a crash has damaged it
		return nil, 0, cas.ErrNotFound
	}
	return mirror.Bytes(wire.Encode(e))
}

func (l local) Put(_ context.Context, items []mirror.Item) error {
	for _, item := range items {
		path, err := l.path(item.Key)
		if err != nil {
			return err
		}
		raw, err := item.ReadAll(2 * maxResultBytes) // the list of blobs is shorter than the result
		e := new(entry)
		if err == nil {
			err = wire.Decode(raw, e)
		}
		if err == nil && isList(item.Key) {
			err = putList(path, e)
		} else if err == nil {
			err = put(e, path)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (l local) List(ctx context.Context, visit func(mirror.Stamp) error) error {
	return disk.Walk(ctx, string(l), func(_ string, info fs.FileInfo) error {
		if !entryName.MatchString(info.Name()) {
			return nil
		}
		path, _ := l.path(info.Name())
		return visit(mirror.Stamp{Key: info.Name(), Version: versionOf(path), Used: info.ModTime()})
	})
}

// usedAt records a use in a file's time, unless one is recorded that is later or nearly as late.
func usedAt(path string, at time.Time) error {
	info, err := os.Stat(path)
	if err == nil && at.Sub(info.ModTime()) > useEvery {
		err = os.Chtimes(path, at, at)
	}
	return err
}
