package catalog

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"gavel/cas/small"
)

// readBytes is read from the file at a time.
const readBytes = 4096 * recordBytes

// Catalog is one process's copy of a catalog. It is safe for concurrent use.
type Catalog struct {
	path  string
	named atomic.Pointer[file] // the last one whose name is known to be on the disk

	mu      sync.RWMutex
	entries map[Key]Entry // guarded by mu
	file    *file         // nil if there is none, or it was not looked for; guarded by mu
	read    int64         // bytes of file that entries has; guarded by mu
}

// file is an open file of a catalog. It stays open so that no other file can get its inode.
type file struct {
	*os.File
	inode uint64
}

// New returns the catalog in a file, which need not exist. It is empty until Follow or Update is called.
func New(path string) *Catalog { return &Catalog{path: path} }

// Close gives back the memory and the open file. Follow and Update open it again.
func (c *Catalog) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.forget()
}

// forget empties the copy; mu is held.
func (c *Catalog) forget() (err error) {
	if c.file != nil {
		err = c.file.Close()
	}
	c.entries, c.file, c.read = nil, nil, 0
	return err
}

// Get returns the entry of a blob, as of the last Follow or Update.
func (c *Catalog) Get(k Key) (Entry, bool) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	e, ok := c.entries[k]
	return e, ok
}

// Len is the number of entries.
func (c *Catalog) Len() int {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return len(c.entries)
}

// All returns a copy of the entries, in any order.
func (c *Catalog) All() []Change {
	c.mu.RLock()
	defer c.mu.RUnlock()
	all := make([]Change, 0, len(c.entries))
	for k, e := range c.entries {
		all = append(all, Change{k, e})
	}
	return all
}

// Follow learns every change that any process has made before. Without one it takes a single system call.
func (c *Catalog) Follow() error {
	c.mu.RLock()
	about, err := small.Stat(c.path)
	current := c.file == nil && errors.Is(err, fs.ErrNotExist) || err == nil && c.has(&about) && about.Size < c.read+recordBytes
	c.mu.RUnlock()
	if current {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.follow(); err != nil {
		return fmt.Errorf("reading a catalog of blobs: %w", err)
	}
	return nil
}

// has reports whether the copy is of the file that is described; mu is held.
func (c *Catalog) has(about *unix.Stat_t) bool {
	return c.file != nil && c.file.inode == about.Ino && about.Size >= c.read
}

// follow is Follow; mu is held.
func (c *Catalog) follow() error {
	about, err := small.Stat(c.path)
	if err == nil && !c.has(&about) {
		if err = c.forget(); err == nil {
			c.file, about, err = open(c.path)
		}
	}
	if errors.Is(err, fs.ErrNotExist) {
		return c.forget()
	}
	if err != nil {
		return err
	}
	// A record at the end that is not whole is being written, or the next writer will skip it.
	end := about.Size - about.Size%recordBytes
	buffer := make([]byte, min(end-c.read, readBytes))
	for c.read < end {
		raw := buffer[:min(end-c.read, readBytes)]
		if _, err := c.file.ReadAt(raw, c.read); err != nil {
			return err
		}
		for c.read += int64(len(raw)); len(raw) > 0; raw = raw[recordBytes:] {
			if change, ok := parse(raw); ok {
				c.apply(change)
			}
		}
	}
	return nil
}

func open(path string) (_ *file, about unix.Stat_t, err error) {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return nil, about, err
	}
	if err := unix.Fstat(int(f.Fd()), &about); err != nil {
		return nil, about, errors.Join(&fs.PathError{Op: "fstat", Path: path, Err: err}, f.Close())
	}
	return &file{File: f, inode: about.Ino}, about, nil
}

// apply changes the copy; mu is held.
func (c *Catalog) apply(change Change) {
	if change.Entry == (Entry{}) {
		delete(c.entries, change.Key)
		return
	}
	if c.entries == nil {
		c.entries = map[Key]Entry{}
	}
	c.entries[change.Key] = change.Entry
}
