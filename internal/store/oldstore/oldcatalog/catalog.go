package oldcatalog

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"gavel/cas/smallfile"
)

// readBytes is read from the file at a time.
const readBytes = 4096 * recordBytes

// Catalog is one process's in-memory copy of a catalog file. It is safe for concurrent use.
type Catalog struct {
	path   string
	named  atomic.Pointer[file] // the last one whose name is known to be on the disk
	length atomic.Int64         // of entries, so that Len need not wait while a file is read

	// updating keeps Close from clearing the in-memory entries while an update uses them to decide what to write.
	updating sync.RWMutex

	mu    sync.RWMutex
	state // guarded by mu
}

// state is the in-memory copy of a catalog file, as far as the file has been read.
type state struct {
	entries map[Key]Entry
	file    *file // nil if there is none, or it was not looked for
	read    int64 // bytes of file that entries has
}

// file is an open file of a catalog. It stays open so that no other file can get its inode.
type file struct {
	*os.File
	inode uint64
}

// New returns the catalog in a file, which need not exist. It is empty until Follow or Update is called.
func New(path string) *Catalog { return &Catalog{path: path} }

// Close frees the in-memory copy and closes the file. Follow and Update open it again.
func (c *Catalog) Close() error {
	c.updating.Lock()
	defer c.updating.Unlock()
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.setState(state{})
}

// setState replaces the in-memory copy, and closes the previous file. The caller must hold mu.
func (c *Catalog) setState(next state) (err error) {
	if c.file != nil {
		err = c.file.Close()
	}
	c.state = next
	c.length.Store(int64(len(c.entries)))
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
func (c *Catalog) Len() int { return int(c.length.Load()) }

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

// Follow updates the in-memory copy with all changes that any process has made to the file. If nothing has changed, it
// costs a single system call.
func (c *Catalog) Follow() error {
	c.mu.RLock()
	about, err := smallfile.Stat(c.path)
	current := c.file == nil && errors.Is(err, fs.ErrNotExist) || err == nil && c.isCopyOf(&about) && about.Size < c.read+recordBytes
	c.mu.RUnlock()
	if current {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.follow(); err != nil {
		return fmt.Errorf("reading a blob catalog: %w", err)
	}
	return nil
}

// isCopyOf reports whether the in-memory copy was read from the file that about describes. The caller must hold mu.
func (c *Catalog) isCopyOf(about *unix.Stat_t) bool {
	return c.file != nil && c.file.inode == about.Ino && about.Size >= c.read
}

// follow implements Follow. The caller must hold mu. After an error, the in-memory copy is at least as recent as
// before.
func (c *Catalog) follow() error {
	about, err := smallfile.Stat(c.path)
	if err == nil && c.isCopyOf(&about) {
		err = c.readTo(about.Size)
		c.length.Store(int64(len(c.entries)))
		return err
	}
	var next state
	if err == nil {
		next.file, about, err = open(c.path)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return c.setState(state{})
	}
	if err != nil {
		return err
	}
	if err := next.readTo(about.Size); err != nil {
		return errors.Join(err, next.file.Close())
	}
	return c.setState(next)
}

// readTo reads the records from the last read position up to the file size `size`.
func (s *state) readTo(size int64) error {
	// A record at the end that is not whole is being written, or the next writer will skip it.
	end := size - size%recordBytes
	if s.entries == nil {
		s.entries = make(map[Key]Entry, end/recordBytes/2) // at most half of a long file is outdated
	}
	buffer := make([]byte, min(end-s.read, readBytes))
	for s.read < end {
		raw := buffer[:min(end-s.read, readBytes)]
		if _, err := s.file.ReadAt(raw, s.read); err != nil {
			return err
		}
		for s.read += int64(len(raw)); len(raw) > 0; raw = raw[recordBytes:] {
			if change, ok := parse(raw); ok && change.Entry == (Entry{}) {
				delete(s.entries, change.Key)
			} else if ok {
				s.entries[change.Key] = change.Entry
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
