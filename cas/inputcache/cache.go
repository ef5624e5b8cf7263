package inputcache

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"gavel/cas"
	"gavel/cas/disk"
	"gavel/cas/pack"
	"gavel/cas/tree"
	"gavel/internal/base/hostos"
)

// Config has the limits of a cache, in disk space. Zero fields mean the defaults.
type Config struct {
	TreeBytes int64 // of materialised trees, in use or not
	BlobBytes int64 // of blobs; may be exceeded by those of the trees that are being written
	Limits    tree.Limits
	// Volumes, unless nil, lets the cache store a tree of many small files as a volume, which is a mountable file system
	// image. The path of a mounted volume is valid only in this process.
	Volumes VolumeUser
}

// Options say how to write a tree.
type Options struct {
	UID, GID int   // owner of everything; -1 leaves the process's own
	Epoch    int64 // default modification time, seconds since 1970
	// NoVolume makes the cache write the tree as ordinary files, as a process without root must, and not as a file system
	// image. In an image, directories list their entries in a different order and have different sizes.
	NoVolume bool
}

// Cache is a directory of one process:
//
//	packs/          small blobs, shared by the trees
//	blobs/          a disk store of the others
//	trees/NAME/root a complete tree; NAME tells root digest, options and bytes
//	volumes/NAME    the same as one file
//	building/       trees under way, and what eviction has yet to remove
//	boot            the boot during which the trees were made
//	lock            held by the process
type Cache struct {
	dir    string
	config Config
	packs  *pack.Cache
	blobs  *disk.Store
	lock   *os.File
	next   atomic.Uint64 // names in building/

	tried   sync.Once
	volumes bool // they work here; set by tried

	trim    sync.Mutex   // held by whoever trims blobs
	fetched atomic.Int64 // bytes since the last trim

	promisedInodes atomic.Int64 // what the writes under way may take

	removal    sync.Mutex // held while trees are removed in the background
	removalErr error      // of that removal, until the next eviction or Close returns it; guarded by removal

	mu     sync.Mutex
	trees  map[key]*cachedTree // guarded by mu
	used   int64               // bytes of trees, building ones included; guarded by mu
	donors []donor             // the oldest first; guarded by mu
}

// key identifies a tree with its options.
type key struct {
	root    cas.Digest
	options Options
}

// cachedTree is a tree in the cache, or one that is being written. Its fields except ready are
// guarded by Cache.mu.
type cachedTree struct {
	key     key
	ready   chan struct{} // closed when made or failed
	err     error         // why it failed; set before ready is closed
	dir     string        // of the wrapper under trees/, or the file under volumes/
	volume  bool
	bytes   int64
	users   int
	doubted bool      // its files may have been damaged; see Distrust
	last    time.Time // when it was last released
}

// Open opens the cache in dir, and creates the directory if necessary. Only one process can use
// it.
func Open(dir string, c Config) (*Cache, error) {
	c.TreeBytes = cmp.Or(c.TreeBytes, DefaultTreeBytes)
	c.BlobBytes = cmp.Or(c.BlobBytes, DefaultBlobBytes)
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, fmt.Errorf("opening input cache: %w", err)
	}
	cache := &Cache{dir: dir, config: c, trees: map[key]*cachedTree{}}
	if err := cache.open(); err != nil {
		if cache.lock != nil {
			cache.lock.Close()
		}
		return nil, fmt.Errorf("opening input cache %s: %w", dir, err)
	}
	return cache, nil
}

func (c *Cache) open() error {
	if err := os.MkdirAll(c.dir, 0o755); err != nil {
		return err
	}
	lock, err := hostos.LockFile(filepath.Join(c.dir, "lock"), 0o644, 0)
	if errors.Is(err, hostos.ErrLocked) {
		return errors.New("another process is using the cache: give each worker a directory of its own")
	}
	if err != nil {
		return err
	}
	c.lock = lock
	if err := c.restore(); err != nil {
		return err
	}
	if c.packs, err = pack.Open(filepath.Join(c.dir, "packs")); err != nil {
		return err
	}
	if c.blobs, err = disk.Open(filepath.Join(c.dir, "blobs"), disk.Options{Cache: true}); err != nil {
		return errors.Join(err, c.packs.Close())
	}
	return nil
}

// Bytes returns the size of all trees in the cache.
func (c *Cache) Bytes() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.used
}

// readThrough returns a fetcher that serves blobs from the cache, and fetches missing blobs from `from`.
func (c *Cache) readThrough(from cas.Fetcher) readThrough {
	return readThrough{packs: c.packs, local: c.blobs, remote: from, fetched: &c.fetched, fresh: &freshBlobs{blobs: map[cas.Digest][]byte{}}}
}

// Close releases the cache. Its content stays for the next process. No tree may be in use.
func (c *Cache) Close() error {
	c.removal.Lock()
	defer c.removal.Unlock()
	return errors.Join(c.removalErr, c.packs.Close(), c.blobs.Close(), c.lock.Close())
}

// Checkout is a tree in use.
type Checkout struct {
	Dir string // absolute path; use it only as a read-only lower layer

	release sync.Once
	done    func()
}

// Release ends the use. The directory may be removed at any time afterwards.
func (o *Checkout) Release() { o.release.Do(o.done) }
