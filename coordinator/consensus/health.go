package consensus

import (
	"errors"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// Health describes a node's own Raft health. Reading it never blocks on the disk or on raft.
type Health struct {
	Leader  string        // the Raft id of the leader, if this node leads or has heard from the leader within an election timeout
	Stalled time.Duration // how long a write has been waiting for the disk
	Failure error         // the error from a write that failed in the last few seconds
	Waiting time.Duration // how long commands have been proposed here without any being committed
	Term    uint64
	Owing   bool // the node has dropped entries, and does not have them again yet
}

// Health returns the node's present health.
func (n *Node) Health() (h Health) {
	h.Stalled, h.Failure = n.store.bolt.trouble()
	h.Waiting, h.Term, h.Owing = n.undecided.duration(), n.raft.CurrentTerm(), n.gate.owing.Load()
	if n.Leads() {
		h.Leader = n.config.id()
	} else if _, id := n.raft.LeaderWithID(); string(id) != n.config.id() && time.Since(n.raft.LastContact()) < n.config.Timing.Election {
		h.Leader = string(id)
	}
	return h
}

// stallTimer measures for how long this node has been proposing batches without committing any.
// Such a period ends when a batch commits, or when no batch is proposed for triesApart.
type stallTimer struct {
	mu           sync.Mutex
	since, ended time.Time // since is zero outside such a period; ended is zero while a batch is in flight
	inFlight     int
}

func (u *stallTimer) begin() {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.over() {
		u.since = time.Now()
	}
	u.ended = time.Time{}
	u.inFlight++
}

func (u *stallTimer) end(err error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.inFlight--
	if u.inFlight == 0 {
		u.ended = time.Now()
	}
	switch {
	case err != nil:
	case u.inFlight == 0:
		u.since = time.Time{}
	default: // the other batches may hang from now on
		u.since = time.Now()
	}
}

func (u *stallTimer) over() bool {
	return u.since.IsZero() || !u.ended.IsZero() && time.Since(u.ended) > triesApart
}

func (u *stallTimer) duration() time.Duration {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.over() {
		return 0
	}
	return time.Since(u.since)
}

// errSilent is returned in place of sending a message while this node leads and its disk hangs. Such a
// leader commits nothing, and cannot hand over leadership, because raft's main loop waits for the disk.
// But other goroutines would still send heartbeats, and these would keep the followers from electing a new
// leader. So the gate blocks the heartbeats.

var errSilent = errors.New("this leader's disk does not answer, so the leader steps down")

// mustStopLeading reports whether this node must stop acting as leader. That is the case if its disk hangs and the
// other voters can form a majority without it.
func (g *gate) mustStopLeading() bool {
	if stalled, _ := g.store.bolt.trouble(); stalled < stallElections*g.founding.config.Timing.Election {
		return false
	}
	<-g.running
	return otherVoters(g.raft.GetConfiguration().Configuration(), g.founding.config.id()) >= 2
}

func otherVoters(c raft.Configuration, self string) (n int) {
	for _, s := range c.Servers {
		if s.Suffrage == raft.Voter && string(s.ID) != self {
			n++
		}
	}
	return n
}

// AppendEntries implements raft.Transport.
func (g *gate) AppendEntries(id raft.ServerID, target raft.ServerAddress, m *raft.AppendEntriesRequest, answer *raft.AppendEntriesResponse) error {
	if g.mustStopLeading() {
		return errSilent
	}
	return g.transport.AppendEntries(id, target, m, answer)
}
