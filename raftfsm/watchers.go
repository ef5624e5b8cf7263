package raftfsm

import (
	"slices"

	"gavel/raftfsm/build"
)

// concerned is whom an entry concerns: workers, requesters and builds for which something may
// have changed. So an entry wakes only those, however many there are. It is derived from the
// records that the entry changed, and not part of the state.
type concerned struct {
	ids      map[ID]struct{}
	everyone bool
	parties  map[ID][]ID // of each live build, when it last changed
}

func newConcerned() *concerned {
	return &concerned{ids: map[ID]struct{}{}, parties: map[ID][]ID{}}
}

func (c *concerned) add(ids ...ID) {
	for _, id := range ids {
		c.ids[id] = struct{}{}
	}
}

// reset forgets the last entry.
func (c *concerned) reset() {
	c.ids = emptied(c.ids)
	c.everyone = false
}

// concern notes whom the records concern that the entry has touched so far.
func (s *State) concern() {
	for k := range s.touched {
		switch k.kind {
		case kindBuild:
			if k.part == build.PartHead {
				s.concernBuild(k.id)
			}
		case kindAccount, kindWorker, kindBalance, kindKeyring:
			s.concerned.add(k.id)
		case kindPool, kindMarket, kindOperator, kindRules, kindSuccession:
			s.concerned.everyone = true
		}
	}
}

// concernBuild notes the parties of a build, those too that no longer are.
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

// partiesOf returns everybody of whom a build may ask something.
func partiesOf(b *build.Build) []ID {
	out := []ID{b.Requester}
	for i := range b.Attempts {
		out = append(out, b.Attempts[i].Worker)
	}
	if b.State == build.Bidding || b.State == build.Revealing {
		out = append(out, b.Bidders()...)
		for i := range b.Bids {
			out = append(out, b.Bids[i].Worker)
		}
	}
	slices.SortFunc(out, func(a, b ID) int { return slices.Compare(a[:], b[:]) })
	return slices.Compact(out)
}

// topic is what somebody follows.
type topic struct {
	changed   chan struct{} // closed, and replaced, when the topic is concerned
	followers int
}

// Follower is told when an entry concerns a worker, a requester or a build.
type Follower struct {
	fsm *FSM
	id  ID
}

// Follow begins to follow an id. Close ends it.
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

// Close ends following. Changed must not be called afterwards.
func (w *Follower) Close() {
	w.fsm.mu.Lock()
	defer w.fsm.mu.Unlock()
	t := w.fsm.topics[w.id]
	if t.followers--; t.followers == 0 {
		delete(w.fsm.topics, w.id)
	}
}

// Wake tells those who follow an id to look again, although no entry has concerned it.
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

// tell wakes those whom the last entry concerns.
func (f *FSM) tell(c *concerned) {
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
