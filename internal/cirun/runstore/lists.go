package runstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"time"

	"gavel/cas"
	"gavel/coordinator/mirror"
	"gavel/internal/durable"
	"gavel/raftfsm/build"
)

// maxListBytes bounds one coordinator's part of a list: a million hits of one job.
const maxListBytes = 16 << 20

var errFull = errors.New("the list is full")

// lists are sets that only grow. Each coordinator writes its part of a set to a file of its own, so a longer copy
// of a file is a newer one. It implements mirror.Local.
type lists struct {
	dir    string
	copies *mirror.Shelf // nil in a shared directory
	mu     sync.Mutex    // is held while a file is compared and replaced
}

func keyOf(name, writer build.ID) string {
	return fmt.Sprintf("%x/%x.%x", name[:1], name[:], writer[:8])
}

var keyForm = regexp.MustCompile(`^[0-9a-f]{2}/[0-9a-f]{64}\.[0-9a-f]{16}$`)

// get returns the entries, each of entryBytes, that these writers have added to a list.
func (l *lists) get(ctx context.Context, name build.ID, entryBytes int, writers ...build.ID) (map[string]bool, error) {
	var keys []string
	for _, w := range writers {
		keys = append(keys, keyOf(name, w))
	}
	if l.copies != nil {
		if err := l.copies.Fetch(ctx, keys...); err != nil {
			return nil, err
		}
	}
	all := map[string]bool{}
	for _, key := range keys {
		raw, err := l.read(key)
		if err == nil && len(raw)%entryBytes != 0 {
			err = fmt.Errorf("%s is damaged", filepath.Join(l.dir, key))
		}
		if err != nil {
			return nil, err
		}
		for entry := range slices.Chunk(raw, entryBytes) {
			all[string(entry)] = true
		}
	}
	return all, nil
}

// add adds entries of one length to a writer's part of a list. Only that writer may call it, one call at a time.
func (l *lists) add(ctx context.Context, name, writer build.ID, entries ...string) error {
	had, err := l.get(ctx, name, len(entries[0]), writer) // this machine may have lost its copy
	if err != nil {
		return err
	}
	key := keyOf(name, writer)
	raw, err := l.read(key)
	for _, entry := range entries {
		if !had[entry] {
			raw, had[entry] = append(raw, entry...), true
		}
	}
	if len(raw) > maxListBytes {
		return errFull
	}
	if err == nil {
		err = l.write(key, raw)
	}
	if err != nil || l.copies == nil {
		return err
	}
	return l.copies.Spread(ctx, key)
}

func (l *lists) read(key string) ([]byte, error) {
	if version, err := l.Version(key, time.Time{}); version == 0 {
		return nil, err
	}
	return os.ReadFile(filepath.Join(l.dir, key))
}

// write replaces a file by a longer one.
func (l *lists) write(key string, raw []byte) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if version, err := l.Version(key, time.Time{}); err != nil || version >= uint64(len(raw)) {
		return err
	}
	path := filepath.Join(l.dir, key)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return durable.File{Temp: ".new-*"}.Write(path, raw)
}

// Version implements mirror.Local.
func (l *lists) Version(key string, _ time.Time) (uint64, error) {
	if !keyForm.MatchString(key) {
		return 0, fmt.Errorf("%.80q is not the key of a list", key)
	}
	info, err := os.Stat(filepath.Join(l.dir, key))
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	} else if err != nil {
		return 0, err
	}
	return uint64(info.Size()), nil
}

// Open implements mirror.Local.
func (l *lists) Open(_ context.Context, key string, _ uint64) (io.ReadCloser, int64, error) {
	raw, err := l.read(key)
	if len(raw) == 0 {
		return nil, 0, errors.Join(err, cas.ErrNotFound)
	}
	return mirror.Bytes(raw)
}

// Put implements mirror.Local.
func (l *lists) Put(_ context.Context, items []mirror.Item) error {
	for _, item := range items {
		raw, err := item.ReadAll(maxListBytes)
		if err == nil {
			err = l.write(item.Key, raw)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// List implements mirror.Local.
func (l *lists) List(ctx context.Context, visit func(mirror.Stamp) error) error {
	return fs.WalkDir(os.DirFS(l.dir), ".", func(key string, _ fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) { // no job has had a hit
			return nil
		}
		if err != nil || !keyForm.MatchString(key) {
			return err
		}
		version, err := l.Version(key, time.Time{})
		if err == nil && version > 0 {
			err = visit(mirror.Stamp{Key: key, Version: version})
		}
		return errors.Join(err, ctx.Err())
	})
}
