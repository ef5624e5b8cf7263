package consensus

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// notifier remembers what each follower has heard from this leader. At intervals raft tells the
// followers the newest commit index, whether or not it has changed. A message that says nothing new is therefore answered here, unless
// the follower's last answer is older than repeatAfter. So raft may believe for that long that a
// follower is there which is not: its lease must have this much room (raft.VerifyLeader, which
// gavel does not use, would not be exact). Heartbeats have a path of their own and are always
// sent.
//
// A message with news is sent here at once. Raft would wait for its interval, and so would the
// callers of a follower, and all that a follower does for the farm.
type notifier struct {
	mu        sync.Mutex
	last      map[raft.ServerID]heard
	committed position // the newest entry that this node knows to be committed
}

// position names an entry of the log.
type position struct{ term, index uint64 }

// heard is the last message that a follower has accepted, and its answer.
type heard struct {
	term, entry, commit uint64
	answer              raft.AppendEntriesResponse
	at                  time.Time
	again               raft.AppendEntriesRequest // the message without its entries, as if they had been sent before
	target              raft.ServerAddress
	telling             bool // a message with news is under way
}

// answered gives the follower's last answer again if the message says nothing new.
func (t *notifier) answered(id raft.ServerID, m *raft.AppendEntriesRequest, answer *raft.AppendEntriesResponse) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	h, known := t.last[id]
	if !known || len(m.Entries) > 0 || m.PrevLogEntry == 0 || m.Term != h.term || m.PrevLogEntry != h.entry || m.LeaderCommitIndex != h.commit || time.Since(h.at) >= repeatAfter {
		return false
	}
	*answer = h.answer
	return true
}

// hears notes a message that was sent at a time, and its answer.
func (t *notifier) hears(id raft.ServerID, target raft.ServerAddress, m *raft.AppendEntriesRequest, answer *raft.AppendEntriesResponse, sent time.Time) {
	if m.PrevLogEntry == 0 && len(m.Entries) == 0 {
		return // a heartbeat, or an empty log
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if !answer.Success {
		delete(t.last, id)
		return
	}
	again := *m
	if n := len(m.Entries); n > 0 {
		again.PrevLogEntry, again.PrevLogTerm, again.Entries = m.Entries[n-1].Index, m.Entries[n-1].Term, nil
	}
	before := t.last[id]
	if before.term == m.Term && before.entry > again.PrevLogEntry {
		return // a newer message was faster
	}
	t.last[id] = heard{term: m.Term, entry: again.PrevLogEntry, commit: m.LeaderCommitIndex, answer: *answer, at: sent, again: again, target: target, telling: before.telling}
}

// news returns a message for a follower that does not know yet what is committed of its entries.
// The caller must send it and then call news again.
//
// Only an entry of the term in which the follower listened says something about the follower's log.
// A later leader may have replaced entries that this node had sent. A follower that has not heard of
// that leader would believe the old term's message, and apply what was never committed.
func (t *notifier) news(id raft.ServerID, sent bool) (m raft.AppendEntriesRequest, target raft.ServerAddress, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	h, known := t.last[id]
	if !known || h.telling && !sent {
		return m, "", false
	}
	h.telling = t.committed.term == h.term && min(t.committed.index, h.entry) > h.commit
	t.last[id] = h
	m = h.again
	m.LeaderCommitIndex = t.committed.index
	return m, h.target, h.telling
}

// commits tells the followers that an entry is committed. Entries come in their order.
func (t transport) commits(entry position) {
	t.notifier.mu.Lock()
	t.notifier.committed = entry
	ids := slices.Collect(maps.Keys(t.notifier.last))
	t.notifier.mu.Unlock()
	for _, id := range ids {
		t.tell(id)
	}
}

// tell sends news to one follower in the background, if there are any.
func (t transport) tell(id raft.ServerID) {
	m, target, ok := t.notifier.news(id, false)
	if !ok {
		return
	}
	go func() {
		for ; ok; m, target, ok = t.notifier.news(id, true) {
			var answer raft.AppendEntriesResponse
			if t.send(id, target, &m, &answer) != nil {
				t.notifier.forget(id) // raft tries again
				return
			}
		}
	}()
}

// reached returns the last entry of a follower that has accepted a message of this term lately.
func (t *notifier) reached(id raft.ServerID, term uint64, within time.Duration) (entry uint64, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	h, known := t.last[id]
	return h.entry, known && h.term == term && time.Since(h.at) < within
}

// forget has the next message to a follower sent, whatever it says.
func (t *notifier) forget(id raft.ServerID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.last, id)
}

// AppendEntries sends entries and what is committed to a follower; see notifier.
//
// A follower of hashicorp/raft commits all that it has, up to the commit index in a message, and
// not only what the message has compared. If it has other entries behind those, from a leader that
// could not commit them, it applies them and differs from the others for ever. So the commit index
// never goes beyond what the message covers.
func (t transport) AppendEntries(id raft.ServerID, target raft.ServerAddress, m *raft.AppendEntriesRequest, answer *raft.AppendEntriesResponse) error {
	covered := *m
	covered.LeaderCommitIndex = min(m.LeaderCommitIndex, m.PrevLogEntry+uint64(len(m.Entries)))
	m = &covered
	if t.notifier.answered(id, m, answer) {
		return nil
	}
	err := t.send(id, target, m, answer)
	if err == nil && len(m.Entries) > 0 {
		t.tell(id) // a majority may have been faster than this follower
	}
	return err
}

func (t transport) send(id raft.ServerID, target raft.ServerAddress, m *raft.AppendEntriesRequest, answer *raft.AppendEntriesResponse) error {
	covered := *m
	covered.LeaderCommitIndex = min(m.LeaderCommitIndex, m.PrevLogEntry+uint64(len(m.Entries)))
	sent := time.Now()
	if err := t.NetworkTransport.AppendEntries(id, target, &covered, answer); err != nil {
		return err
	}
	t.notifier.hears(id, target, &covered, answer, sent)
	return nil
}
