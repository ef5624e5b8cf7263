package mirror

import (
	"sync"
	"time"
)

// confirmed caches for a few seconds which items a majority has stored and marked as used. One action looks up the same
// blobs many times, and the cache lets all lookups but the first skip the peers.
type confirmed struct {
	mu     sync.Mutex // guards the fields below
	roster <-chan struct{}
	began  time.Time           // when the map `recent` was started
	recent map[string]struct{} // the items confirmed since `began`
	before map[string]struct{} // the items confirmed in the confirmedFor/2 before `began`
}

// age drops old entries, and all entries if the members have changed. The caller holds c.mu.
func (c *confirmed) age(roster <-chan struct{}) {
	now := time.Now()
	switch passed := now.Sub(c.began); {
	case roster != c.roster || passed >= confirmedFor:
		c.roster, c.began, c.before, c.recent = roster, now, nil, map[string]struct{}{}
	case passed >= confirmedFor/2:
		c.began, c.before, c.recent = c.began.Add(confirmedFor/2), c.recent, map[string]struct{}{}
	}
}

// add records that a majority has the items. roster is the value of Members.Changed from before the peers were asked.
func (c *confirmed) add(roster <-chan struct{}, keys ...string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.age(roster)
	for _, key := range keys[:min(len(keys), maxConfirmed-len(c.recent))] {
		c.recent[key] = struct{}{}
	}
}

func (c *confirmed) has(roster <-chan struct{}, key string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.age(roster)
	_, recent := c.recent[key]
	_, before := c.before[key]
	return recent || before
}
