package raftfsm

import (
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// concernedSet is the set of workers, requesters and builds that a Raft entry may have affected. Only the
// Followers of these ids are woken, so an entry's cost does not grow with the total number of Followers. The
// set is derived from the records that the entry changed, and is not part of the replicated state.
type concernedSet struct {
	ids      map[ID]struct{}
	everyone bool
	parties  map[ID][]ID       // the parties of each live build, as of its last change
	markets  map[ID]marketNews // what each market was when it last woke everyone
}

// marketNews contains the fields of a market that affect its workers' duties. When one of them changes, all watchers
// are woken.
type marketNews struct {
	epoch uint64
	state build.EpochState
	late  int
	// period is the farm time divided by marketNewsMillis. Any change of the market's head record in a new period wakes all
	// watchers. So workers learn of new market prices, which determine how much stake their pool requires.
	period int64
}

// marketNewsMillis limits how often a market wakes all watchers while only its prices change: at most once in each
// period of this length. A change of the market's epoch wakes them at once, and so does a change of the pool by the
// admin.
const marketNewsMillis = 10_000

func newConcerned() *concernedSet {
	return &concernedSet{ids: map[ID]struct{}{}, parties: map[ID][]ID{}, markets: map[ID]marketNews{}}
}

func (c *concernedSet) add(ids ...ID) {
	for _, id := range ids {
		c.ids[id] = struct{}{}
	}
}

// reset clears the set for the next entry.
func (c *concernedSet) reset() {
	c.ids = emptied(c.ids)
	c.everyone = false
}

// collectConcerned adds to s.concerned the accounts and builds whose records the current entry has changed so
// far.
func (s *State) collectConcerned() {
	for k := range s.touched {
		switch k.kind {
		case kindBuild:
			if k.part == build.PartHead {
				s.concernBuild(k.id)
			}
		case kindAccount, kindWorker, kindBalance, kindKeyring, kindDebt, kindPenalty, kindLimit:
			s.concerned.add(k.id)
		case kindMarket:
			s.concernMarket(k)
		case kindPool, kindPoolChange, kindProfile, kindRules, kindSuccession:
			s.concerned.everyone = true
		}
	}
}

// concernMarket adds to s.concerned the workers whose duties may be affected by the changed market record k, so that
// they are woken.
func (s *State) concernMarket(k recordKey) {
	c := s.concerned
	switch k.part {
	case build.PartAsk, build.PartNext:
		c.add(k.name)
	case build.PartClearing:
		c.everyone = true
	case build.PartHead:
		var now marketNews
		pool, _ := s.markets.poolOf(k.id)
		if m, ok := s.markets.market(pool); ok {
			now = marketNews{m.Epoch.Number, m.Epoch.State, len(m.Epoch.Late), s.now / marketNewsMillis}
		}
		if was, known := c.markets[k.id]; !known || was != now {
			c.everyone, c.markets[k.id] = true, now
		}
	}
}

// concernBuild adds a build to s.concerned, together with the accounts that are involved in the build now
// or were involved before this change.
func (s *State) concernBuild(id ID) {
	c := s.concerned
	c.add(id)
	c.add(c.parties[id]...)
	delete(c.parties, id)
	b, ok := s.builds.build(id)
	if !ok {
		return
	}
	now := partiesOf(b)
	c.add(now...)
	if b.State != build.Settled {
		c.parties[id] = now
	}
}

// partiesOf returns all accounts that may have a duty in a build.
func partiesOf(b *build.Build) []ID {
	out := []ID{b.Requester}
	for i := range b.Attempts {
		out = append(out, b.Attempts[i].Worker)
	}
	if b.State == build.Bidding || b.State == build.Revealing {
		out = append(out, b.Bidders()...) // each bid is of one of them
	}
	slices.SortFunc(out, wire.Compare32)
	return slices.Compact(out)
}

// topic holds the notification channel that all Followers of one id share.
type topic struct {
	changed   chan struct{} // closed and replaced when an entry affects the id
	followers int
}

// Follower is notified when an entry affects a worker, a requester or a build.
type Follower struct {
	fsm *FSM
	id  ID
}

// Follow starts following an id. Call Close to stop.
func (f *FSM) Follow(id ID) *Follower {
	f.mu.Lock()
	defer f.mu.Unlock()
	t := f.topics[id]
	if t == nil {
		if f.topics == nil {
			f.topics = map[ID]*topic{}
		}
		t = &topic{changed: make(chan struct{})}
		f.topics[id] = t
	}
	t.followers++
	return &Follower{f, id}
}

// Changed returns a channel that is closed at the next change. Call it before reading the state,
// so that you miss no change.
func (w *Follower) Changed() <-chan struct{} {
	w.fsm.mu.RLock()
	defer w.fsm.mu.RUnlock()
	return w.fsm.topics[w.id].changed
}

// Close stops following the id. Changed must not be called afterwards.
func (w *Follower) Close() {
	w.fsm.mu.Lock()
	defer w.fsm.mu.Unlock()
	t := w.fsm.topics[w.id]
	if t.followers--; t.followers == 0 {
		delete(w.fsm.topics, w.id)
	}
}

// Wake wakes the followers of an id, even if no entry has affected the id.
func (f *FSM) Wake(id ID) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if t := f.topics[id]; t != nil {
		t.wake()
	}
}

func (t *topic) wake() {
	close(t.changed)
	t.changed = make(chan struct{})
}

// wakeFollowers wakes the followers of the ids that the last entry affected.
func (f *FSM) wakeFollowers(c *concernedSet) {
	if c.everyone {
		for _, t := range f.topics {
			t.wake()
		}
		return
	}
	for id := range c.ids {
		if t := f.topics[id]; t != nil {
			t.wake()
		}
	}
}
