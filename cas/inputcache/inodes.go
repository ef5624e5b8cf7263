package inputcache

import (
	"context"
	"os"

	"gavel/cas"
	"gavel/cas/pack"
	"gavel/internal/base/hostos"
)

// The cache's limits are in bytes, but many small files use up a disk's inodes first. So the cache asks the disk before it writes.

// reserveInodes removes unused trees, the least recently used first, until the disk has room for more inodes. If that
// is not enough, it removes the blobs that have a file of their own. It refuses nothing, because the writes may still
// fit. Call done when they have ended.
func (c *Cache) reserveInodes(ctx context.Context, more int64) (done func(), err error) {
	c.promisedInodes.Add(more)
	done = func() { c.promisedInodes.Add(-more) }
	if c.shortOfInodes() {
		err = c.freeInodes(ctx)
	}
	return done, err
}

func (c *Cache) shortOfInodes() bool { return hostos.InodesOf(c.dir).Short(c.promisedInodes.Load()) }

func (c *Cache) freeInodes(ctx context.Context) error {
	c.removal.Lock() // a removal in the background may free enough
	defer c.removal.Unlock()
	for c.shortOfInodes() {
		away, err := c.takeOutOldest()
		if err != nil {
			return err
		}
		if away == "" {
			c.trim.Lock()
			defer c.trim.Unlock()
			return c.blobs.Trim(ctx, 0)
		}
		if err := os.RemoveAll(away); err != nil {
			return err
		}
	}
	return nil
}

// takeOutOldest removes the least recently used tree from the cache by renaming it. It returns the new path, which the
// caller must delete. It skips trees that are in use, and returns "" if all are.
func (c *Cache) takeOutOldest() (away string, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	oldest, _, _ := c.oldestUnused()
	if oldest == nil {
		return "", nil
	}
	return c.takeOut(oldest)
}

// blobInodes returns how many inodes the blobs need in the cache. Each large blob needs one. Small blobs share files
// (packs), and are not counted.
func blobInodes(blobs []cas.Digest) (n int64) {
	for _, d := range blobs {
		if d.Size > pack.MaxBlobBytes {
			n++
		}
	}
	return n
}
