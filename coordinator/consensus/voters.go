package consensus

import (
	"fmt"
	"slices"

	"github.com/hashicorp/raft"
)

// Seat is a server in Raft's configuration: a voter, or a node that only gets the log.
type Seat struct {
	ID, RaftAddr string
	Votes        bool // false for a learner, which gets the log but has no vote
}

// Seats returns the newest configuration in this node's log.
func (n *Node) Seats() []Seat { return serversOf(n.raft) }

func serversOf(r *raft.Raft) (out []Seat) {
	for _, s := range r.GetConfiguration().Configuration().Servers {
		out = append(out, Seat{string(s.ID), string(s.Address), s.Suffrage == raft.Voter})
	}
	return out
}

func serverOf(servers []Seat, id string) (Seat, bool) {
	if i := slices.IndexFunc(servers, func(s Seat) bool { return s.ID == id }); i >= 0 {
		return servers[i], true
	}
	return Seat{}, false
}

// move is one change of the configuration. Raft is safe only if changes happen one at a time.
type move string

const (
	stay    move = ""
	admit   move = "admitting the learner"
	promote move = "giving a vote to"
	demote  move = "taking the vote of"
	drop    move = "dropping the learner"
	yield   move = "handing the lead to"
)

// nextMove returns the leader's next step from the current configuration (have) towards the wanted one
// (want). `follows` reports whether a node is responsive and has nearly all of the log. After every step,
// such nodes must still hold a majority of the votes, because a cluster without a majority could not undo
// the step.
func nextMove(leader string, have, want []Seat, follows func(id string) bool) (move, Seat) {
	for _, h := range have {
		if _, wanted := serverOf(want, h.ID); !wanted && !h.Votes {
			return drop, h
		}
	}
	for _, w := range want {
		h, listed := serverOf(have, w.ID)
		switch {
		case !listed:
			return admit, w
		case w.Votes && !h.Votes && follows(w.ID):
			return promote, h
		}
	}
	own, _ := serverOf(want, leader)
	for _, h := range have {
		switch w, _ := serverOf(want, h.ID); {
		case !h.Votes || h.ID == leader:
		case w.Votes && !own.Votes && follows(h.ID):
			return yield, h
		case !w.Votes && majorityWithout(h.ID, leader, have, follows):
			return demote, h
		}
	}
	return stay, Seat{}
}

func majorityWithout(id, leader string, servers []Seat, follows func(string) bool) bool {
	voters, there := 0, 0
	for _, s := range servers {
		if s.Votes && s.ID != id {
			voters++
			if s.ID == leader || follows(s.ID) {
				there++
			}
		}
	}
	return 2*there > voters
}

// Reseat changes Raft's list of servers by one step towards the wanted list, and reports whether it changed anything.
// It does nothing unless this node leads. The callback `want` returns the wanted list, and must derive it from the
// applied state.
//
// A new node is first added without a vote. If the leader itself is to lose its vote, it first hands over leadership.
func (n *Node) Reseat(want func() []Seat) (moved bool, err error) {
	next := func() (move, Seat) { return nextMove(n.config.id(), n.Seats(), want(), n.isCaughtUp) }
	if !n.Leads() {
		return false, nil
	}
	if m, _ := next(); m == stay || !n.LeadsCurrent() {
		return false, nil
	}
	m, s := next()
	// Raft refuses two nodes with the same address, but a new machine may reuse the address of a lost one. So
	// a new node's address gets its id as a prefix. The prefix does no harm, because the transport takes
	// addresses from Config.Find.
	id, address := raft.ServerID(s.ID), raft.ServerAddress(s.RaftAddr)
	var done raft.Future
	switch m {
	case stay:
		return false, nil
	case admit:
		done = n.raft.AddNonvoter(id, raft.ServerAddress(s.ID+"@")+address, 0, enqueueTimeout)
	case promote:
		done = n.raft.AddVoter(id, address, 0, enqueueTimeout)
	case demote:
		done = n.raft.DemoteVoter(id, 0, enqueueTimeout)
	case drop:
		done = n.raft.RemoveServer(id, 0, enqueueTimeout)
		defer n.notifier.forget(id)
	case yield:
		done = n.raft.LeadershipTransferToServer(id, address)
	}
	err = n.await(done)
	if err == nil && m != yield {
		_, _, err = n.commit(nil) // raft takes no snapshot after a configuration change until a state machine entry follows
	}
	if err != nil {
		return false, fmt.Errorf("%s %s: %w", m, s.ID, err)
	}
	return true, nil
}

// LeadsCurrent reports whether this node leads and has applied all entries that earlier leaders committed.
// To be sure of that, the first call in each term proposes an empty entry and waits until that entry is
// applied.
func (n *Node) LeadsCurrent() bool {
	term := n.raft.CurrentTerm()
	if n.Leads() && n.currentIn.Load() != term {
		if _, _, err := n.commit(nil); err == nil {
			n.currentIn.Store(term)
		}
	}
	return n.Leads() && n.currentIn.Load() == n.raft.CurrentTerm()
}

// isCaughtUp reports whether a node has recently answered this leader and is at most one message behind.
func (n *Node) isCaughtUp(id string) bool {
	entry, ok := n.notifier.lastAccepted(raft.ServerID(id), n.raft.CurrentTerm(), n.config.Timing.Lease)
	return ok && entry+maxAppendEntries >= n.raft.LastIndex()
}
