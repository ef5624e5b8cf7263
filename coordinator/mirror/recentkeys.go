package mirror

import (
	"sync"
	"time"
)

// recentKeys remembers the keys of items for a few seconds. One action looks up the same blobs many times, and so only
// the first lookup asks the peers.
type recentKeys struct {
	mu     sync.Mutex // guards the fields below
	roster <-chan struct{}
	began  time.Time           // when the map `recent` was started
	recent map[string]struct{} // the items added since `began`
	before map[string]struct{} // the items added in the confirmedFor/2 before `began`
}

// age drops old entries, and all entries if the members have changed. The caller holds c.mu.
func (c *recentKeys) age(roster <-chan struct{}) {
	now := time.Now()
	switch passed := now.Sub(c.began); {
	case roster != c.roster || passed >= confirmedFor:
		c.roster, c.began, c.before, c.recent = roster, now, nil, map[string]struct{}{}
	case passed >= confirmedFor/2:
		c.began, c.before, c.recent = c.began.Add(confirmedFor/2), c.recent, map[string]struct{}{}
	}
}

// add remembers items. roster is the value of Members.Changed from before the peers were asked.
func (c *recentKeys) add(roster <-chan struct{}, keys ...string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.age(roster)
	for _, key := range keys[:min(len(keys), maxConfirmed-len(c.recent))] {
		c.recent[key] = struct{}{}
	}
}

func (c *recentKeys) has(roster <-chan struct{}, key string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.age(roster)
	_, recent := c.recent[key]
	_, before := c.before[key]
	return recent || before
}
