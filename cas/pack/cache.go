package pack

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"gavel/cas"
)

// Cache stores small blobs in packs, in one directory. Each pack has a number N and two files: N.pack contains the
// concatenated blobs, and N.list is its index. A process appends only to packs that it created.
type Cache struct {
	dir string

	mu    sync.RWMutex
	blobs map[[sha256.Size]byte]location // guarded by mu
	packs map[uint32]*pack               // guarded by mu
	last  *pack                          // the one to which blobs are added, or nil; guarded by mu
	next  uint32                         // number of the next pack; guarded by mu
	bytes int64                          // of all packs and their lists; guarded by mu

	buffer []byte // of the last Add; guarded by mu
}

// location is a blob's position in a pack. It has no pointers, which saves the garbage collector work.
type location struct{ pack, offset, size uint32 }

type pack struct {
	number  uint32
	content *os.File
	list    *os.File // nil if an earlier process wrote the pack
	bytes   int64    // guarded by Cache.mu
	listed  int64    // bytes of the list; guarded by Cache.mu
	blobs   int      // that this process has added; guarded by Cache.mu
	used    atomic.Int64
}

// Open opens the cache in dir, and creates the directory if necessary. Only one process may use it.
func Open(dir string) (*Cache, error) {
	c := &Cache{dir: dir, blobs: map[[sha256.Size]byte]location{}, packs: map[uint32]*pack{}}
	if err := c.open(); err != nil {
		return nil, fmt.Errorf("opening the small-blob cache: %w", errors.Join(err, c.Close()))
	}
	return c, nil
}

func (c *Cache) open() error {
	if err := os.MkdirAll(c.dir, 0o755); err != nil {
		return err
	}
	found, err := os.ReadDir(c.dir)
	if err != nil {
		return err
	}
	for _, e := range found {
		name, is := strings.CutSuffix(e.Name(), packSuffix)
		n, err := strconv.ParseUint(name, 10, 32)
		if !is || err != nil {
			continue
		}
		if err := c.loadPack(uint32(n)); err != nil {
			return err
		}
		c.next = max(c.next, uint32(n)+1)
	}
	return nil
}

// loadPack opens a pack that an earlier process wrote, and indexes its blobs.
func (c *Cache) loadPack(number uint32) error {
	content, err := os.Open(c.path(number, "pack"))
	if err != nil {
		return err
	}
	p := &pack{number: number, content: content}
	c.packs[number] = p
	info, err := content.Stat()
	if err != nil {
		return err
	}
	p.bytes = info.Size()
	p.used.Store(info.ModTime().UnixNano())
	list, err := os.ReadFile(c.path(number, "list"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	p.listed = int64(len(list))
	c.bytes += p.bytes + p.listed
	for _, e := range parseList(list, p.bytes) {
		// A blob that was damaged is in a newer pack again.
		if known, ok := c.blobs[e.sum]; !ok || known.pack <= number {
			c.blobs[e.sum] = location{number, e.offset, e.size}
		}
	}
	return nil
}

func (c *Cache) path(number uint32, kind string) string {
	return filepath.Join(c.dir, strconv.FormatUint(uint64(number), 10)+"."+kind)
}

// Close closes the files. The blobs stay for the next process.
func (c *Cache) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	var errs []error
	for _, p := range c.packs {
		// The order of use outlasts the process. Errors only make it inexact.
		used := time.Unix(0, p.used.Load())
		_ = os.Chtimes(c.path(p.number, "pack"), used, used)
		errs = append(errs, p.close())
	}
	c.packs, c.last = nil, nil
	clear(c.blobs)
	return errors.Join(errs...)
}

func (p *pack) close() error {
	err := p.content.Close()
	if p.list != nil {
		err = errors.Join(err, p.list.Close())
	}
	return err
}

// Has reports whether the cache's index lists a blob. The blob may still turn out to be damaged.
func (c *Cache) Has(d cas.Digest) bool {
	if d.Size > MaxBlobBytes {
		return false
	}
	c.mu.RLock()
	defer c.mu.RUnlock()
	at, ok := c.blobs[d.Sum()]
	return ok && int64(at.size) == d.Size
}

// Get returns a blob, or nil if the cache does not have it or it is damaged.
func (c *Cache) Get(d cas.Digest) []byte {
	if d.Size > MaxBlobBytes {
		return nil
	}
	sum := d.Sum()
	b := make([]byte, d.Size)
	c.mu.RLock()
	at, ok := c.blobs[sum]
	p := c.packs[at.pack]
	ok = ok && int64(at.size) == d.Size
	if ok {
		// Under the lock, because Trim closes files.
		_, err := p.content.ReadAt(b, int64(at.offset))
		ok = err == nil
		p.used.Store(time.Now().UnixNano())
	}
	c.mu.RUnlock()
	if !ok || sha256.Sum256(b) != sum {
		return nil
	}
	return b
}

// Add stores blobs that match their digests and have at most MaxBlobBytes each.
func (c *Cache) Add(blobs []cas.Content) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	for len(blobs) > 0 {
		if err := c.ensureRoom(); err != nil {
			return fmt.Errorf("caching small blobs: %w", err)
		}
		bytes := 0
		for _, b := range blobs {
			bytes += len(b.Data)
		}
		content, list := slices.Grow(c.buffer[:0], min(bytes, packBytes)), make([]byte, 0, len(blobs)*entryBytes)
		added := make([]entry, 0, len(blobs))
		for len(blobs) > 0 && c.last.bytes+int64(len(content)) < packBytes && c.last.blobs+len(added) < packBlobs {
			b := blobs[0].Data
			e := entry{blobs[0].Digest.Sum(), uint32(c.last.bytes) + uint32(len(content)), uint32(len(b))}
			content, list, added = append(content, b...), e.append(list), append(added, e)
			blobs = blobs[1:]
		}
		if cap(content) <= keptBufferBytes {
			c.buffer = content
		}
		// A crash between the two writes leaves bytes that nobody finds, and no false entry.
		_, err := c.last.content.WriteAt(content, c.last.bytes)
		if err == nil {
			_, err = c.last.list.Write(list)
		}
		if err != nil {
			c.last = nil // its list may end with a part of an entry
			return fmt.Errorf("caching small blobs: %w", err)
		}
		c.last.bytes += int64(len(content))
		c.last.blobs += len(added)
		c.last.listed += int64(len(list))
		c.bytes += int64(len(content) + len(list))
		c.last.used.Store(time.Now().UnixNano())
		for _, e := range added {
			c.blobs[e.sum] = location{c.last.number, e.offset, e.size}
		}
	}
	return nil
}

// ensureRoom starts a new pack if there is no current pack or it is full. mu must be held.
func (c *Cache) ensureRoom() error {
	if c.last != nil && c.last.bytes < packBytes && c.last.blobs < packBlobs {
		return nil
	}
	if err := c.trim(math.MaxInt64); err != nil {
		return err
	}
	const flags = os.O_RDWR | os.O_CREATE | os.O_TRUNC
	content, err := os.OpenFile(c.path(c.next, "pack"), flags, 0o644)
	if err != nil {
		return err
	}
	list, err := os.OpenFile(c.path(c.next, "list"), flags, 0o644)
	if err != nil {
		return errors.Join(err, content.Close())
	}
	c.last = &pack{number: c.next, content: content, list: list}
	c.packs[c.next] = c.last
	c.next++
	return nil
}

// Bytes is the size of all packs and their lists.
func (c *Cache) Bytes() int64 {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.bytes
}

// Trim removes the least recently used packs until the rest has at most maxBytes and is within the
// limits of a cache.
func (c *Cache) Trim(maxBytes int64) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.trim(maxBytes); err != nil {
		return fmt.Errorf("trimming the small-blob cache: %w", err)
	}
	return nil
}

// trim implements Trim. mu must be held.
func (c *Cache) trim(maxBytes int64) error {
	for len(c.packs) > 0 && (c.bytes > maxBytes || len(c.blobs) > maxBlobs || len(c.packs) > maxPacks) {
		oldest := slices.MinFunc(slices.Collect(maps.Values(c.packs)), func(a, b *pack) int { return cmp.Compare(a.used.Load(), b.used.Load()) })
		if err := c.remove(oldest); err != nil {
			return err
		}
	}
	return nil
}

// remove removes a pack and its blobs. mu must be held.
func (c *Cache) remove(p *pack) error {
	delete(c.packs, p.number)
	c.bytes -= p.bytes + p.listed
	if c.last == p {
		c.last = nil
	}
	maps.DeleteFunc(c.blobs, func(_ [sha256.Size]byte, at location) bool { return at.pack == p.number })
	return errors.Join(p.close(), os.Remove(c.path(p.number, "pack")), ignoreAbsent(os.Remove(c.path(p.number, "list"))))
}

func ignoreAbsent(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
