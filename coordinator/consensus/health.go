package consensus

import (
	"errors"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// Health is what a node knows of its own part in Raft. Reading it waits neither for a disk nor for raft.
type Health struct {
	Leader  string        // the Raft id of the leader, if this node leads or has heard it within an election timeout
	Stalled time.Duration // for how long a write has been waiting for the disk
	Failure error         // of a write in the last seconds
	Waiting time.Duration // for how long commands have been proposed here without one being decided
}

// Health returns the node's present health.
func (n *Node) Health() (h Health) {
	h.Stalled, h.Failure = n.store.bolt.trouble()
	h.Waiting = n.undecided.duration()
	if n.Leads() {
		h.Leader = n.config.id()
	} else if _, id := n.raft.LeaderWithID(); string(id) != n.config.id() && time.Since(n.raft.LastContact()) < n.config.Timing.Election {
		h.Leader = string(id)
	}
	return h
}

// undecided measures a run of batches without a decision. The run also ends when callers stop trying.
type undecided struct {
	mu           sync.Mutex
	since, ended time.Time // since is zero outside a run, and ended while a batch is under way
}

func (u *undecided) begin() {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.over() {
		u.since = time.Now()
	}
	u.ended = time.Time{}
}

func (u *undecided) end(err error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.ended = time.Now(); err == nil {
		u.since = time.Time{}
	}
}

func (u *undecided) over() bool {
	return u.since.IsZero() || !u.ended.IsZero() && time.Since(u.ended) > triesApart
}

func (u *undecided) duration() time.Duration {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.over() {
		return 0
	}
	return time.Since(u.since)
}

// A leader whose disk hangs commits nothing, and cannot hand the lead over, because raft's main loop
// waits for the disk. Its heartbeats come from other goroutines, and would keep the followers from
// electing another. So the gate holds them back.

var errSilent = errors.New("this leader's disk does not answer, so it lets the others elect a new one")

// silent reports whether the disk hangs, and the other voters are a majority without this node.
func (g *gate) silent() bool {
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
	if g.silent() {
		return errSilent
	}
	return g.transport.AppendEntries(id, target, m, answer)
}
