//go:build linux

// Package warmdirs stores a worker's warm directories: tool caches that are kept from one build to the next. Their content
// is never sent anywhere. With root, each cache is a file system in its own image file, used by one build at a time.
// Without root, each cache is an archive, and a build gets a copy in its own memory (copy.go). So a build can neither
// reach another cache nor fill the disk.
package warmdirs

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"gavel/internal/base/hostos"
	"gavel/internal/base/sizedvolume"
	"gavel/raftfsm/wire"
	"gavel/sandbox"
)

const (
	// inUse is the name prefix of a cache that a build is using. A cache that still has this prefix after a restart may be
	// damaged.
	inUse = "used-"
	// unmountTimeout is how long Take waits for the kernel to unmount a cache after its last build.
	unmountTimeout = 2 * time.Second
)

// Key says which builds share a cache.
type Key struct {
	Owner string // an account, or the rule of CI jobs
	Image string
	Dirs  []string // relative to /tmp
	// Bytes is the most that the cache may contain after a build. The next build can write the same amount in addition.
	Bytes int64
}

func (k Key) name() string {
	h := wire.NewHasher("warm-cache").Text(k.Owner).Text(k.Image).I64(k.Bytes)
	for _, dir := range k.Dirs {
		h.Text(dir)
	}
	sum := h.Sum()
	return hex.EncodeToString(sum[:])
}

// Store is a directory of caches. It is safe for concurrent use.
type Store struct {
	dir   string
	bytes int64 // of all caches that no build has
	user  int   // the machine's id of the user and group of commands; -1 if the worker has no root

	mu sync.Mutex // held while caches are put back or removed; guards copies
	// copies has each copy that a build is using. A value is false if the cache was removed after the copy was made.
	copies map[*memoryCopy]bool
}

// Open returns the store in dir, which only this process may use. It removes what a killed process was using.
// user is -1 for a worker without root, whose commands run as the worker's own user.
func Open(dir string, bytes int64, user int) (*Store, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("creating the warm cache directory: %w", err)
	}
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), inUse) {
			err = errors.Join(err, os.Remove(filepath.Join(dir, e.Name())))
		}
	}
	s := &Store{dir: dir, bytes: bytes, user: user, copies: map[*memoryCopy]bool{}}
	if err := errors.Join(err, s.evict(bytes)); err != nil {
		return nil, fmt.Errorf("cleaning up the warm caches: %w", err)
	}
	return s, nil
}

// Cache is a cache that one build is using. The build ends its use with Keep or Drop.
type Cache struct {
	sandbox.Warm
	holder interface {
		keep(context.Context) error
		drop() error
	}
}

// Keep stores the cache for the next build. Its command must be dead. After an error the build's changes are gone.
func (c *Cache) Keep(ctx context.Context) error { return c.holder.keep(ctx) }

// Drop discards all that the build may have changed.
func (c *Cache) Drop() error { return c.holder.drop() }

// image is a cache's file system, which one build has mounted.
type image struct {
	store *Store
	key   Key
	path  string
	root  *os.File // the detached mount
}

// Take returns the cache for a key. It returns a new, empty cache if none exists, or if another build has mounted it.
func (s *Store) Take(ctx context.Context, k Key) (*Cache, error) {
	if s.bytes == 0 {
		return nil, errors.New("this worker keeps no caches, because its warm_bytes setting is 0")
	}
	if s.Copies() {
		return s.takeCopy(k)
	}
	if err := sizedvolume.Room(s.dir, 2*k.Bytes); err != nil {
		return nil, err
	}
	empty, err := os.CreateTemp(s.dir, inUse)
	if err != nil {
		return nil, fmt.Errorf("creating a cache: %w", err)
	}
	c := &image{store: s, key: k, path: empty.Name()}
	if err := errors.Join(empty.Close(), c.mount(ctx)); err != nil {
		return nil, errors.Join(err, c.drop())
	}
	return &Cache{Warm: sandbox.Warm{Mount: c.root, Dirs: k.Dirs}, holder: c}, nil
}

func (c *image) mount(ctx context.Context) error {
	err := os.Rename(filepath.Join(c.store.dir, c.key.name()), c.path)
	fresh := errors.Is(err, fs.ErrNotExist)
	if err != nil && !fresh {
		return err
	}
	f, err := os.OpenFile(c.path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	// The lock lasts as long as the mount. Two mounts of one file would damage it.
	waiting, cancel := context.WithTimeout(ctx, unmountTimeout)
	defer cancel()
	if hostos.Lock(waiting, f) != nil {
		return errors.New("the cache is still mounted")
	}
	if fresh {
		if err := sizedvolume.Format(ctx, f, 2*c.key.Bytes); err != nil {
			return err
		}
	}
	if c.root, err = sizedvolume.Mount(f, "discard"); err != nil || !fresh { // the file shrinks with the cache
		return err
	}
	for i := range c.key.Dirs {
		err = errors.Join(err, os.Mkdir(c.dir(i), 0o755), os.Chmod(c.dir(i), 0o755), os.Chown(c.dir(i), c.store.user, c.store.user))
	}
	return err
}

func (c *image) dir(i int) string { return sizedvolume.Path(c.root) + "/" + strconv.Itoa(i) }

func (c *image) keep(ctx context.Context) error {
	if err := c.prepareForReuse(ctx); err != nil {
		return errors.Join(err, c.drop())
	}
	// A crash before the new name is on disk leaves a cache that Open removes.
	s, now := c.store, time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := errors.Join(os.Chtimes(c.path, now, now), os.Rename(c.path, filepath.Join(s.dir, c.key.name()))); err != nil {
		return errors.Join(err, c.drop())
	}
	return errors.Join(c.root.Close(), s.evict(s.bytes))
}

// prepareForReuse checks the cache's size, backdates its files, and syncs it to disk.
func (c *image) prepareForReuse(ctx context.Context) error {
	root, err := os.Open(sizedvolume.Path(c.root))
	if err != nil {
		return err
	}
	defer root.Close()
	var st unix.Statfs_t
	if err := unix.Fstatfs(int(root.Fd()), &st); err != nil {
		return err
	}
	switch used := int64(st.Blocks-st.Bfree) * int64(st.Bsize); {
	case used > c.key.Bytes || st.Ffree < st.Files/2:
		return fmt.Errorf("the cache has %d MiB in %d files, which is too much for the disk limit of %d MiB: raise --disk", used>>20, st.Files-st.Ffree, c.key.Bytes>>20)
	case used > c.store.bytes:
		return fmt.Errorf("the cache has %d MiB, but this worker keeps at most %d MiB of caches (warm_bytes)", used>>20, c.store.bytes>>20)
	}
	for i := range c.key.Dirs {
		if err := backdate(ctx, c.dir(i)); err != nil {
			return err
		}
	}
	return unix.Syncfs(int(root.Fd()))
}

// drop removes the cache.
func (c *image) drop() error {
	if c.root != nil {
		c.root.Close() // nothing in it matters any more
	}
	return os.Remove(c.path)
}

// Remove removes the cache for a key, unless a build has mounted it. The copies that builds are using will not be kept.
func (s *Store) Remove(k Key) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	name := k.name()
	for m := range s.copies {
		if m.key.name() == name {
			s.copies[m] = false
		}
	}
	return errors.Join(remove(filepath.Join(s.dir, name)), remove(s.archivePath(k)))
}

// Empty removes all caches that no build is using.
func (s *Store) Empty() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.evict(0)
}

// remove removes a file. A missing file is no error, because Take may have renamed it.
func remove(path string) error {
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// evict removes the least recently used caches until the remaining ones fit into the given number of bytes.
func (s *Store) evict(bytes int64) error {
	entries, err := os.ReadDir(s.dir)
	if err != nil {
		return err
	}
	var all []fs.FileInfo
	for _, e := range entries {
		if info, err := e.Info(); err == nil && !strings.HasPrefix(e.Name(), inUse) {
			all = append(all, info)
		}
	}
	slices.SortFunc(all, func(a, b fs.FileInfo) int { return b.ModTime().Compare(a.ModTime()) })
	var total int64
	for _, info := range all {
		if total += info.Sys().(*syscall.Stat_t).Blocks * 512; total > bytes {
			err = errors.Join(err, remove(filepath.Join(s.dir, info.Name())))
		}
	}
	return err
}
