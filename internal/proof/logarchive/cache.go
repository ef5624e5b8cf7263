package logarchive

import (
	"slices"
	"sync"
)

// cache is a small LRU cache whose keys are checksums. The rest of Gavel uses a library for such caches, but
// gavel-verify may not import that library.
type cache[V any] struct {
	maximum int

	mu    sync.Mutex
	items []item[V] // the last used is the last
}

type item[V any] struct {
	sum   [32]byte
	value V
}

func (c *cache[V]) get(sum [32]byte) (value V, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	i := slices.IndexFunc(c.items, func(x item[V]) bool { return x.sum == sum })
	if i < 0 {
		return value, false
	}
	found := c.items[i]
	c.items = append(slices.Delete(c.items, i, i+1), found)
	return found.value, true
}

func (c *cache[V]) add(sum [32]byte, value V) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.items = append(slices.DeleteFunc(c.items, func(x item[V]) bool { return x.sum == sum }), item[V]{sum, value})
	c.items = slices.Delete(c.items, 0, max(0, len(c.items)-c.maximum))
}
