package consensus

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// notifier remembers the last message that each follower accepted from this leader, in order to skip
// redundant messages. Raft sends the commit index to the followers at intervals, even if the index has not
// changed. The notifier does not send such a message, and gives raft a copy of the follower's last answer
// instead, if that answer is newer than repeatAfter. So raft may consider a dead follower alive for up to
// repeatAfter, and the leader's lease must allow for that delay. For the same reason raft.VerifyLeader
// would be inexact, but gavel does not call it. Heartbeats are always sent.
//
// The notifier also sends a new commit index at once. Raft would wait for its next interval, and that would delay
// each follower's clients and duties.
type notifier struct {
	mu        sync.Mutex
	last      map[raft.ServerID]acceptedMessage
	committed position // the newest entry that this node knows to be committed
}

// position names an entry of the log.
type position struct{ term, index uint64 }

// acceptedMessage is the last message that a follower has accepted, with the follower's answer.
type acceptedMessage struct {
	term, entry, commit uint64
	answer              raft.AppendEntriesResponse
	at                  time.Time
	again               raft.AppendEntriesRequest // the message without its entries, and with PrevLogEntry moved past them; used to send a new commit index
	target              raft.ServerAddress
	telling             bool // a new commit index is being sent
}

// reuseLastAnswer reports whether m would tell the follower nothing new, so that m need not be sent. If so, it
// copies the follower's last answer into `answer`.
func (t *notifier) reuseLastAnswer(id raft.ServerID, m *raft.AppendEntriesRequest, answer *raft.AppendEntriesResponse) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	h, known := t.last[id]
	if !known || len(m.Entries) > 0 || m.PrevLogEntry == 0 || m.Term != h.term || m.PrevLogEntry != h.entry || m.LeaderCommitIndex != h.commit || time.Since(h.at) >= repeatAfter {
		return false
	}
	*answer = h.answer
	return true
}

// recordAnswer records a message, its send time, and the follower's answer.
func (t *notifier) recordAnswer(id raft.ServerID, target raft.ServerAddress, m *raft.AppendEntriesRequest, answer *raft.AppendEntriesResponse, sent time.Time) {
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
		return // the answer to a newer message arrived first
	}
	t.last[id] = acceptedMessage{term: m.Term, entry: again.PrevLogEntry, commit: m.LeaderCommitIndex, answer: *answer, at: sent, again: again, target: target, telling: before.telling}
}

// nextCommitMessage returns a message with the new commit index for a follower that has not received that index yet. If
// ok is true, the caller must send the message, and then call nextCommitMessage again with `sent` set to true.
//
// There is a message only if the committed entry has the same term as the last message that the follower accepted. If
// the terms differ, a later leader may have replaced the entries that this node had sent. A follower that has not heard
// of that leader would still accept a message of the old term, and would apply the replaced entries, which were never
// committed.
func (t *notifier) nextCommitMessage(id raft.ServerID, sent bool) (m raft.AppendEntriesRequest, target raft.ServerAddress, ok bool) {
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

// notifyCommitted tells the followers that an entry is committed. Call it in log order.
func (t transport) notifyCommitted(entry position) {
	t.notifier.mu.Lock()
	t.notifier.committed = entry
	ids := slices.Collect(maps.Keys(t.notifier.last))
	t.notifier.mu.Unlock()
	for _, id := range ids {
		t.sendCommitIndex(id)
	}
}

// sendCommitIndex sends the commit index to one follower in the background, if the index has advanced.
func (t transport) sendCommitIndex(id raft.ServerID) {
	m, target, ok := t.notifier.nextCommitMessage(id, false)
	if !ok {
		return
	}
	go func() {
		for ; ok; m, target, ok = t.notifier.nextCommitMessage(id, true) {
			var answer raft.AppendEntriesResponse
			if t.send(id, target, &m, &answer) != nil {
				t.notifier.forget(id) // raft tries again
				return
			}
		}
	}()
}

// lastAccepted returns a follower's last entry, if the follower has recently
// accepted a message of this term.
func (t *notifier) lastAccepted(id raft.ServerID, term uint64, within time.Duration) (entry uint64, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	h, known := t.last[id]
	return h.entry, known && h.term == term && time.Since(h.at) < within
}

// forget drops a follower's record, so that the next message to it is always sent.
func (t *notifier) forget(id raft.ServerID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.last, id)
}

// AppendEntries sends entries and the commit index to a follower; see notifier.
//
// A hashicorp/raft follower commits all its entries up to a message's commit index, even entries that the
// message has not shown to match the leader's log. Those entries may be stale, left by an earlier leader
// that could not commit them. The follower would apply them, and its state would differ from the other
// nodes' forever. So AppendEntries caps the commit index at the last entry that the message covers.
func (t transport) AppendEntries(id raft.ServerID, target raft.ServerAddress, m *raft.AppendEntriesRequest, answer *raft.AppendEntriesResponse) error {
	covered := *m
	covered.LeaderCommitIndex = min(m.LeaderCommitIndex, m.PrevLogEntry+uint64(len(m.Entries)))
	m = &covered
	if t.notifier.reuseLastAnswer(id, m, answer) {
		return nil
	}
	err := t.send(id, target, m, answer)
	if err == nil && len(m.Entries) > 0 {
		t.sendCommitIndex(id) // a majority may have committed the entries before this follower got them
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
	t.notifier.recordAnswer(id, target, &covered, answer, sent)
	return nil
}
