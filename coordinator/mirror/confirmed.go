package mirror

import (
	"sync"
	"time"
)

// confirmed remembers for a few seconds which items a majority has and has just used. One action asks
// about the same blobs many times, and only the first question needs the peers.
type confirmed struct {
	mu     sync.Mutex // guards what follows
	roster <-chan struct{}
	began  time.Time           // of recent
	recent map[string]struct{} // since began
	before map[string]struct{} // in the half of confirmedFor before that
}

// age forgets what is too old, and all that was learnt under other members. c.mu is held.
func (c *confirmed) age(roster <-chan struct{}) {
	now := time.Now()
	switch passed := now.Sub(c.began); {
	case roster != c.roster || passed >= confirmedFor:
		c.roster, c.began, c.before, c.recent = roster, now, nil, map[string]struct{}{}
	case passed >= confirmedFor/2:
		c.began, c.before, c.recent = c.began.Add(confirmedFor/2), c.recent, map[string]struct{}{}
	}
}

// add records that a majority of a roster has the items. roster is Members.Changed from before they were asked.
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
