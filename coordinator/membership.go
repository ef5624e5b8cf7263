package coordinator

import (
	"context"
	"fmt"
	"os"
	"slices"
	"sync"
	"sync/atomic"

	"gavel/coordinator/consensus"
	"gavel/coordinator/members"
	"gavel/internal/base/retry"
	"gavel/internal/farmdir"
	"gavel/internal/node/daemon"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/verify/keys"
)

// membership keeps a node's peers and Raft's configuration in sync with the rosters.
type membership struct {
	node       *node
	self       build.ID
	founders   []build.Coordinator
	configured map[build.ID]build.Addresses
	chain      *members.Chain
	book       *members.AddressBook
	ownMove    members.Move
	contact    daemon.Contact
	raft       atomic.Pointer[consensus.Node] // nil until Raft runs
	copying    atomic.Pointer[string]         // the candidate's current activity, for status messages
	refreshing sync.Mutex                     // keeps an older list of peers from replacing a newer one
}

// openMembership loads the coordinators that the node knew when it last stopped.
func (n *node) openMembership(g *raftfsm.Genesis, signer *keys.Signer) (err error) {
	c := &n.config
	self := signer.ID
	m := &membership{node: n, self: self, founders: g.Coordinators, configured: make(map[build.ID]build.Addresses)}
	if m.chain, err = members.OpenChain(c.Dir, g); err != nil {
		return err
	}
	if err := m.openMoves(signer); err != nil {
		return err
	}
	m.contact.Host = c.Host
	m.contact.Log = n.log
	if !m.joined() || !c.Prepared && !m.restored() {
		if err := isMember(g, c.Name, self); err != nil {
			return fmt.Errorf("%w (the key is %s)", err, c.Key)
		}
		if len(c.Peers) != len(g.Coordinators) {
			return fmt.Errorf("%d peers are configured, but the genesis lists %d coordinators; coordinators that joined later need no entry in peers", len(c.Peers), len(g.Coordinators))
		}
	}
	for _, f := range g.Coordinators {
		at, err := addressOf(c, f.Name)
		if err != nil && !m.joined() {
			return err
		}
		if f.Name != c.Name {
			m.configured[f.ID] = build.Addresses{API: at.Address, Raft: at.RaftAddress}
		}
	}
	m.configured[self] = c.Addresses()
	n.members = m
	return m.refresh()
}

// joined reports whether this node joined the cluster after the genesis.
func (m *membership) joined() bool { return build.MemberIndex(m.founders, m.self) < 0 }

// restored reports whether this node is the coordinator from which the farm was once recovered.
func (m *membership) restored() bool {
	return slices.ContainsFunc(m.chain.Rosters(), func(r build.Roster) bool { return r.Recovery != nil && r.Members[0].ID == m.self })
}

// refresh brings the set of peers up to date.
func (m *membership) refresh() error {
	m.refreshing.Lock()
	defer m.refreshing.Unlock()
	k := members.Knowledge{Self: m.self, Founders: m.founders, Configured: m.configured, Moves: m.book.Others()}
	m.node.fsm.Read(func(s *raftfsm.State) { k.Rosters, k.Listed, k.Version = s.Rosters(), s.Members(), s.RosterVersion() })
	if err := m.chain.Extend(k.Rosters); err != nil {
		m.node.log.Warn("cannot keep the rosters", "error", err)
	}
	if seen := m.chain.Rosters(); len(seen) > len(k.Rosters) {
		k.Rosters = seen
	}
	if raft := m.raft.Load(); raft != nil {
		for _, s := range raft.Seats() {
			k.Seated = append(k.Seated, s.ID)
		}
	}
	return m.node.links.Replace(k.Members())
}

// follow refreshes the peers whenever the farm state changes. This also covers changes of Raft's
// configuration, because each such change is followed by a state machine entry.
func (m *membership) follow(ctx context.Context) {
	trouble := m.node.warner("cannot reach all coordinators")
	for {
		changed := m.node.fsm.Changed()
		trouble(m.refresh())
		if !retry.Pause(ctx, refreshPause) || !retry.PauseOr(ctx, membersRest, changed) {
			return
		}
	}
}

// wantedServers returns the Raft configuration that the farm state calls for.
func (m *membership) wantedServers() (want []consensus.Seat) {
	var listed []raftfsm.Member
	m.node.fsm.Read(func(s *raftfsm.State) { listed = s.Members() })
	for _, l := range listed {
		want = append(want, consensus.Seat{ID: members.RaftID(m.founders, l.ID), RaftAddr: l.Addresses.Raft, Votes: l.Standing.Counts()})
	}
	return want
}

// raftMatches reports whether Raft's configuration equals wantedServers.
func (m *membership) raftMatches() bool {
	have, want := m.raft.Load().Seats(), m.wantedServers()
	return len(have) == len(want) && !slices.ContainsFunc(want, func(w consensus.Seat) bool {
		return !slices.ContainsFunc(have, func(h consensus.Seat) bool { return h.ID == w.ID && h.Votes == w.Votes })
	})
}

// reconfigure changes Raft's configuration while this node leads.
func (m *membership) reconfigure(ctx context.Context) {
	trouble := m.node.warner("cannot change Raft's members yet")
	for {
		changed, wait := m.node.links.Changed(), membersRest
		if !m.raftMatches() {
			wait = membersPause
			err := m.writeJoinedMarker()
			if err == nil {
				_, err = m.raft.Load().Reseat(m.wantedServers)
			}
			trouble(err)
		}
		if !retry.PauseOr(ctx, wait, changed) {
			return
		}
	}
}

// joinedMarker returns the path of a marker file beside the node's keys. The file records that other
// coordinators have joined this one. If the file exists and the node's directory is empty, the node has
// lost its data and must not start. A node writes the file only if the node is the sole member of the
// genesis and was not set up by gavel cluster init.
func (c *Config) joinedMarker() string { return c.SealKey + ".joined" }

func (m *membership) writeJoinedMarker() error {
	c := &m.node.config
	if c.Prepared || len(m.founders) > 1 || exists(c.joinedMarker()) {
		return nil
	}
	if err := farmdir.WriteFile(c.joinedMarker(), []byte("Other coordinators have joined this one. It must not start with an empty directory.\n"), 0o600); err != nil {
		return fmt.Errorf(`%w; or set "prepared" in the configuration`, err)
	}
	return nil
}

// describeChange describes the step that a membership change is waiting for. It returns "" if no change is
// under way.
func (m *membership) describeChange() (what string) {
	if own := m.copying.Load(); own != nil {
		return *own
	}
	c := &m.node.config
	if !m.chain.Names(m.self) && !m.node.catchUp.reached.Load() {
		return c.Name + " waits for Raft's log, which the leader sends to " + c.self().RaftAddress
	}
	m.node.fsm.Read(func(s *raftfsm.State) {
		if s.MembersChanging() {
			what = "the coordinators make a group key for the next roster"
		}
		for _, l := range s.Members() {
			if l.Standing == raftfsm.StandingCandidate {
				what = l.Name + " has joined, and must run and catch up"
			}
		}
	})
	if what == "" && !m.raftMatches() {
		what = "the leader changes who votes in Raft"
	}
	return what
}

// storeBehind reports whether this node must still compare its store with its peers' stores after a
// membership change. A removal that is under way counts as such a change.
func (m *membership) storeBehind() bool {
	var removing, changed bool
	m.node.fsm.Read(func(s *raftfsm.State) {
		removing = slices.ContainsFunc(s.Members(), func(l raftfsm.Member) bool { return l.Standing == raftfsm.StandingRemoving })
		changed = s.RosterVersion() > 0
	})
	_ = m.refresh() // the mirror needs the new roster; the follow loop logs any error
	return removing || changed && !m.node.stores.mirror.Compared()
}

// keepFarmFile keeps the members' addresses up to date in farm.json. Commands that use this farm
// directory can then find the farm after this node has stopped.
func (m *membership) keepFarmFile(ctx context.Context) {
	trouble := m.node.warner("cannot write the coordinators' addresses")
	for {
		changed := m.node.links.Changed()
		self, others := m.node.links.Now()
		endpoints := []string{self.Address}
		for _, p := range others {
			if p.Standing != members.Leaving && p.Address != "" {
				endpoints = append(endpoints, p.Address)
			}
		}
		trouble(writeEndpoints(farmdir.Dir(m.node.config.Farm), endpoints))
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

func writeEndpoints(dir farmdir.Dir, endpoints []string) error {
	if _, err := os.Stat(dir.File()); err != nil {
		return err
	}
	file, err := dir.Read()
	if err != nil || slices.Equal(file.Endpoints, endpoints) {
		return err
	}
	file.Endpoints = endpoints
	return farmdir.WriteJSON(dir.File(), file)
}

// warner returns a function that logs each non-nil error, unless the error repeats the previous one.
func (n *node) warner(message string) func(error) {
	last := ""
	return func(err error) {
		if err != nil && err.Error() != last {
			n.log.Warn(message, "error", err)
		}
		last = fmt.Sprint(err)
	}
}
