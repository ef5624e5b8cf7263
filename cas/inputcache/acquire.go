package inputcache

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"gavel/cas"
)

// Materialise returns the tree under root as a directory, which stays valid until Release. It
// reuses an existing one if it can. Directories have mode 0755, files 0644 or 0755. Times and
// owner are those of o, for links too. If the tree gives a file a time offset, the file is older
// or newer by that, and a directory is as new as the newest file below it. Blobs go through the
// cache's own store, so each is fetched once. Concurrent calls for the same tree share the work.
func (c *Cache) Materialise(ctx context.Context, root cas.Digest, from cas.Fetcher, o Options) (*Checkout, error) {
	if err := root.Validate(); err != nil {
		return nil, fmt.Errorf("materialising input tree: %w", err)
	}
	// All negative ids mean the same.
	k := key{root, Options{UID: max(o.UID, -1), GID: max(o.GID, -1), Epoch: o.Epoch, NoVolume: o.NoVolume}}
	if err := c.dropDoubted(k); err != nil {
		return nil, fmt.Errorf("materialising input tree %s: %w", root, err)
	}
	for {
		t, mine := c.join(k)
		if mine {
			c.finish(t, c.materialise(ctx, t, from))
		}
		select {
		case <-t.ready:
		case <-ctx.Done():
			c.leave(t)
			return nil, ctx.Err()
		}
		if t.err == nil {
			return c.checkOut(t)
		}
		c.leave(t)
		// The caller that was writing the tree was cancelled. That does not concern the others.
		calledOff := errors.Is(t.err, context.Canceled) || errors.Is(t.err, context.DeadlineExceeded)
		if mine || !calledOff || ctx.Err() != nil {
			return nil, fmt.Errorf("materialising input tree %s: %w", root, t.err)
		}
	}
}

// checkOut returns a Checkout of the complete tree t, and mounts t if it is a volume. The caller must have called join
// for t.
func (c *Cache) checkOut(t *cachedTree) (*Checkout, error) {
	if !t.volume {
		return &Checkout{Dir: filepath.Join(t.dir, rootName), done: func() { c.leave(t) }}, nil
	}
	dir, unmount, err := mountVolume(t.dir)
	if err != nil {
		c.leave(t)
		return nil, fmt.Errorf("mounting input tree %s: %w", t.key.root, errors.Join(err, c.drop(t)))
	}
	return &Checkout{Dir: dir, done: func() { unmount(); c.leave(t) }}, nil
}

// drop removes a volume that may be damaged, so that the next use writes it again. Existing mounts of the volume stay
// valid.
func (c *Cache) drop(t *cachedTree) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.trees[t.key] != t {
		return nil
	}
	delete(c.trees, t.key)
	c.used -= t.bytes
	return os.RemoveAll(t.dir)
}

// Distrust marks all cached trees as possibly damaged. Each is rewritten from its blobs the next time it is requested
// while not in use. This helps because blobs are verified at each read, while the files of a tree are not.
func (c *Cache) Distrust() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, t := range c.trees {
		t.doubted = true
	}
}

func (c *Cache) dropDoubted(k key) (err error) {
	var away string
	c.mu.Lock()
	if t := c.trees[k]; t != nil && t.doubted && t.users == 0 {
		away, err = c.takeOut(t)
	}
	c.mu.Unlock()
	return errors.Join(err, os.RemoveAll(away))
}

// takeOut removes an unused tree from the cache by renaming it, and returns the new path, which the caller must delete.
// c.mu must be held. Renaming first ensures that a crash during the slow deletion leaves no incomplete tree under the
// tree's name.
func (c *Cache) takeOut(t *cachedTree) (away string, err error) {
	away = c.newPath()
	if err := os.Rename(t.dir, away); err != nil {
		return "", fmt.Errorf("evicting: %w", err)
	}
	c.used -= t.bytes
	delete(c.trees, t.key)
	return away, nil
}

// join adds a user to the tree k. If mine is true, the tree is new and the caller must write it.
func (c *Cache) join(k key) (t *cachedTree, mine bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	t, found := c.trees[k]
	if !found {
		t = &cachedTree{key: k, ready: make(chan struct{})}
		c.trees[k] = t
	}
	t.users++
	return t, !found
}

func (c *Cache) leave(t *cachedTree) {
	c.mu.Lock()
	defer c.mu.Unlock()
	t.users--
	t.last = time.Now()
	if t.err == nil && t.dir != "" {
		// The time determines the order of eviction after a restart. Errors are harmless.
		_ = os.Chtimes(t.dir, t.last, t.last)
	}
}

func (c *Cache) finish(t *cachedTree, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil {
		t.err = err
		c.used -= t.bytes
		delete(c.trees, t.key)
	}
	close(t.ready)
}

// reserve makes space for t by removing the least recently used trees that are not in use. If t fits even before they
// are deleted, they are deleted in the background. A short action would otherwise wait longer for the deletion than for
// its own tree.
func (c *Cache) reserve(t *cachedTree, bytes int64) error {
	c.mu.Lock()
	var gone []string
	fits := c.used+bytes <= c.config.TreeBytes
	err := c.evict(bytes, &gone)
	if err == nil {
		t.bytes = bytes
		c.used += bytes
	}
	c.mu.Unlock()
	if fits && len(gone) == 0 {
		return err
	}
	c.removal.Lock()
	err, c.removalErr = cmp.Or(err, c.removalErr), nil
	if fits {
		go func() {
			defer c.removal.Unlock()
			c.removalErr = removeTrees(gone)
		}()
		return err
	}
	c.removal.Unlock()
	return cmp.Or(err, removeTrees(gone))
}

func removeTrees(dirs []string) (err error) {
	for _, dir := range dirs {
		if failed := os.RemoveAll(dir); failed != nil && err == nil {
			err = fmt.Errorf("evicting: %w", failed)
		}
	}
	return err
}

func (c *Cache) evict(bytes int64, gone *[]string) error {
	if bytes > c.config.TreeBytes {
		return fmt.Errorf("%w: the tree needs %d bytes, but the whole cache holds only %d; give the worker a larger cache", cas.ErrTooLarge, bytes, c.config.TreeBytes)
	}
	for {
		oldest, oldestSmall, small := c.oldestUnused()
		if small >= smallTrees {
			oldest = oldestSmall
		} else if c.used+bytes <= c.config.TreeBytes {
			return nil
		}
		if oldest == nil {
			return fmt.Errorf("%w: the tree needs %d bytes, but the trees in use leave only %d of %d; run fewer builds at once or give the worker a larger cache",
				cas.ErrTooLarge, bytes, c.config.TreeBytes-c.used, c.config.TreeBytes)
		}
		away, err := c.takeOut(oldest)
		if err != nil {
			return err
		}
		*gone = append(*gone, away)
	}
}

// oldestUnused looks at the trees that are not in use. It returns the least recently used tree, the least recently used
// small tree, and the number of small trees. c.mu must be held.
func (c *Cache) oldestUnused() (oldest, oldestSmall *cachedTree, small int) {
	for _, t := range c.trees {
		if t.users > 0 {
			continue
		}
		if oldest == nil || t.last.Before(oldest.last) {
			oldest = t
		}
		if t.bytes <= smallTreeBytes {
			small++
			if oldestSmall == nil || t.last.Before(oldestSmall.last) {
				oldestSmall = t
			}
		}
	}
	return oldest, oldestSmall, small
}

// Empty removes the trees that are not in use, and the blobs. It is for a full disk.
func (c *Cache) Empty(ctx context.Context) (err error) {
	var gone []string
	c.mu.Lock()
	for _, t := range c.trees {
		if t.users == 0 && err == nil {
			var away string
			away, err = c.takeOut(t)
			gone = append(gone, away)
		}
	}
	c.mu.Unlock()
	err = errors.Join(err, removeTrees(gone))
	c.trim.Lock()
	defer c.trim.Unlock()
	return errors.Join(err, c.blobs.Trim(ctx, 0), c.packs.Trim(0))
}

func (c *Cache) newPath() string {
	return filepath.Join(c.dir, "building", fmt.Sprint(c.next.Add(1)))
}
