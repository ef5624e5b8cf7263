//go:build linux

package warmdirs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"gavel/internal/base/sizedvolume"
	"gavel/sandbox"
)

// A worker without root has no loop device. It bounds a cache as it bounds outputs: the command writes only to its own
// /tmp, a tmpfs of limited size. The worker copies the cache there before the command, and back after it.

// memoryCopy is the copy of a cache in one command's /tmp. Several builds may have copies of one cache at the same
// time. The build that ends last then replaces the stored cache.
type memoryCopy struct {
	store *Store
	key   Key

	archive *os.File          // nil if the cache is new
	content *io.SectionReader // the tar file in archive
	tmp     *os.Root          // nil until the sandbox is ready; it keeps the tmpfs alive after the command
}

// Copies reports whether commands get a copy of their cache in memory, and not a file system on disk.
func (s *Store) Copies() bool { return s != nil && s.user < 0 }

func (s *Store) archivePath(k Key) string { return filepath.Join(s.dir, k.name()+".tar") }

// MemoryBytes returns how much memory a command's copy of the stored cache takes. It returns 0 if there is no such copy.
func (s *Store) MemoryBytes(k Key) int64 {
	if !s.Copies() {
		return 0
	}
	f, err := os.Open(s.archivePath(k))
	if err != nil {
		return 0
	}
	defer f.Close()
	t, _, _ := readTrailer(f, k.Bytes) // a damaged cache is not copied
	return t.memoryBytes()
}

// takeCopy implements Take for a worker without root. A damaged archive counts as an empty cache.
func (s *Store) takeCopy(k Key) (*Cache, error) {
	m := &memoryCopy{store: s, key: k}
	s.mu.Lock()
	s.copies[m] = true
	s.mu.Unlock()
	t, err := m.open()
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, errDamaged) {
		return nil, errors.Join(err, m.drop())
	}
	return &Cache{Warm: sandbox.Warm{Dirs: k.Dirs, Fill: m.fill, Bytes: t.Bytes, Entries: t.Entries}, holder: m}, nil
}

// open opens the stored archive, and checks it.
func (m *memoryCopy) open() (trailer, error) {
	f, err := os.Open(m.store.archivePath(m.key))
	if err != nil {
		return trailer{}, err
	}
	t, content, err := readTrailer(f, m.key.Bytes)
	if err == nil {
		err = t.check(content)
	}
	if err != nil {
		return trailer{}, errors.Join(err, f.Close())
	}
	m.archive = f
	m.content = content
	return t, nil
}

// fill implements sandbox.Warm.Fill.
func (m *memoryCopy) fill(ctx context.Context, tmp *os.File) (err error) {
	if m.tmp != nil { // an earlier sandbox died before its command began
		m.tmp.Close()
	}
	if m.tmp, err = os.OpenRoot(sizedvolume.Path(tmp)); err != nil || m.archive == nil {
		return err
	}
	err = unpack(ctx, io.NewSectionReader(m.content, 0, m.content.Size()), m.tmp)
	if err != nil && ctx.Err() == nil { // the next try must not fail in the same way
		return errors.Join(err, m.store.Remove(m.key))
	}
	return err
}

func (m *memoryCopy) keep(ctx context.Context) error {
	s := m.store
	path, err := m.save(ctx)
	s.mu.Lock()
	switch {
	case err != nil && ctx.Err() == nil:
		err = errors.Join(err, remove(s.archivePath(m.key)))
	case err == nil && s.copies[m]:
		err = errors.Join(os.Rename(path, s.archivePath(m.key)), s.evict(s.bytes))
	}
	s.mu.Unlock()
	if path != "" {
		err = errors.Join(err, remove(path))
	}
	return errors.Join(err, m.drop())
}

// save packs the command's copy into a new file, and returns its path. The file may exist after an error, too.
func (m *memoryCopy) save(ctx context.Context) (path string, _ error) {
	l, err := m.list(ctx)
	if err != nil {
		return "", err
	}
	if err := sizedvolume.Room(m.store.dir, l.size.MemoryBytes()); err != nil {
		return "", err
	}
	f, err := os.CreateTemp(m.store.dir, inUse)
	if err != nil {
		return "", err
	}
	return f.Name(), errors.Join(l.pack(ctx, f), f.Close())
}

// list lists the cache's directories as the command has left them.
func (m *memoryCopy) list(ctx context.Context) (*listing, error) {
	if m.tmp == nil {
		return nil, errors.New("the command did not get the cache")
	}
	l := &listing{tmp: m.tmp, maxBytes: min(m.key.Bytes, m.store.bytes)}
	for _, dir := range m.key.Dirs {
		info, err := m.directory(dir)
		if info != nil {
			err = l.add(ctx, dir, info)
		}
		switch {
		case errors.Is(err, errTooLarge) && l.size.Entries > maxEntries:
			return nil, fmt.Errorf("the cache has more than %d files", maxEntries)
		case errors.Is(err, errTooLarge) && l.maxBytes == m.key.Bytes:
			return nil, fmt.Errorf("the cache has more than %d MiB. On a worker without root it must fit the limits of both --memory and --disk", l.maxBytes>>20)
		case errors.Is(err, errTooLarge):
			return nil, fmt.Errorf("this worker keeps at most %d MiB of caches (warm_bytes), and the cache has more", l.maxBytes>>20)
		case err != nil:
			return nil, err
		}
	}
	return l, nil
}

// directory returns one of the cache's directories. It returns nil if the command has removed the directory, or has put
// a file or a link at its path or above.
func (m *memoryCopy) directory(dir string) (info fs.FileInfo, err error) {
	at := ""
	for name := range strings.SplitSeq(dir, "/") {
		at = filepath.Join(at, name)
		info, err = m.tmp.Lstat(at)
		if errors.Is(err, fs.ErrNotExist) || err == nil && !info.IsDir() {
			return nil, nil
		}
		if err != nil {
			return nil, err
		}
	}
	return info, nil
}

// drop frees the copy. The stored cache stays, because no command can change it.
func (m *memoryCopy) drop() (err error) {
	m.store.mu.Lock()
	delete(m.store.copies, m)
	m.store.mu.Unlock()
	if m.archive != nil {
		err = m.archive.Close()
	}
	if m.tmp != nil {
		err = errors.Join(err, m.tmp.Close())
	}
	return err
}
