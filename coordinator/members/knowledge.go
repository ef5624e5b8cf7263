package members

import (
	"cmp"
	"encoding/hex"
	"slices"

	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// RaftID returns a coordinator's server id in Raft. A coordinator of the genesis uses its name. A later one uses the
// digest of its key, so that a new machine with an old name does not inherit a vote.
func RaftID(founders []build.Coordinator, id build.ID) string {
	if i := build.MemberIndex(founders, id); i >= 0 {
		return founders[i].Name
	}
	return hex.EncodeToString(id[:])
}

// Knowledge holds all sources from which a node learns who the coordinators are.
type Knowledge struct {
	Self       build.ID
	Founders   []build.Coordinator
	Moves      Moves                        // these come before all other addresses
	Configured map[build.ID]build.Addresses // and then these
	Rosters    build.Rosters                // may be ahead of Listed
	Listed     []raftfsm.Member             // by the farm state
	Version    uint64                       // of the roster in the farm state
	Seated     []string                     // ids in Raft's configuration
}

// Members returns the newest roster, the candidates, and the former members that builds or Raft still need. If a new
// machine has taken over the address of a former member, that member is left out.
func (k *Knowledge) Members() (all []Member) {
	add := func(c *build.Coordinator, standing Standing) {
		at := k.Addresses(c.ID)
		m := Member{ID: c.ID, Name: c.Name, Address: at.API, RaftID: RaftID(k.Founders, c.ID), RaftAddress: at.Raft, Standing: standing}
		taken := c.ID != k.Self && at.Raft == k.Configured[k.Self].Raft ||
			slices.ContainsFunc(all, func(o Member) bool { return o.ID == m.ID || o.RaftAddress == at.Raft })
		if standing == Counting || !taken && at.Raft != "" {
			all = append(all, m)
		}
	}
	for _, c := range k.Rosters.Newest(k.Founders) {
		add(&c, Counting)
	}
	// A farm state that is behind lists coordinators that may have been removed since.
	if k.Version == uint64(len(k.Rosters)) {
		for _, m := range k.Listed {
			if m.Standing != raftfsm.StandingLeaving {
				add(&m.Coordinator, Candidate)
			}
		}
		for _, m := range k.Listed {
			add(&m.Coordinator, Leaving)
		}
	}
	for _, id := range k.Seated {
		if slices.ContainsFunc(all, func(m Member) bool { return m.RaftID == id }) {
			continue
		}
		for v := range uint64(len(k.Rosters)) {
			for _, c := range k.Rosters.At(v, k.Founders) {
				if RaftID(k.Founders, c.ID) == id {
					add(&c, Leaving)
				}
			}
		}
	}
	return all
}

// Addresses returns a coordinator's addresses. It prefers its last move, then the configuration, then the farm state, and
// then the newest roster that lists the coordinator.
func (k *Knowledge) Addresses(id build.ID) build.Addresses {
	at := k.Configured[id]
	for _, m := range k.Listed {
		if m.ID == id {
			at = cmp.Or(at, m.Addresses)
		}
	}
	for v := len(k.Rosters) - 1; v >= 0 && at.API == ""; v-- {
		if i := build.MemberIndex(k.Rosters[v].Members, id); i >= 0 {
			at = k.Rosters[v].Addresses[i]
		}
	}
	moved := k.Moves[id].At()
	return build.Addresses{API: cmp.Or(moved.API, at.API), Raft: cmp.Or(moved.Raft, at.Raft), Log: cmp.Or(moved.Log, at.Log)}
}
