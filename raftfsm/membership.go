package raftfsm

import (
	"slices"

	"gavel/raftfsm/beacon"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// Standing is how far a coordinator is on its way into or out of the cluster.
type Standing uint8

// The standings, in the order of a member's life. Numbers are append-only.
const (
	StandingCandidate Standing = 1 // has joined, and copies logs and blobs
	StandingReady     Standing = 2 // has them, and waits for the handover
	StandingMember    Standing = 3
	StandingRemoving  Standing = 4 // the admin has removed it; it counts until the handover
	StandingLeaving   Standing = 5 // counts no more, but serves builds that began with it
)

func (s Standing) String() string {
	return [...]string{"", "candidate", "ready", "member", "removing", "leaving"}[s]
}

// Counts says that a coordinator of this standing is in the present roster.
func (s Standing) Counts() bool { return s == StandingMember || s == StandingRemoving }

// Member is a coordinator that is in the cluster, or on its way in or out.
type Member struct {
	build.Coordinator
	Addresses build.Addresses // the newest that it has told
	Standing  Standing
}

// Code is the canonical encoding.
func (m *Member) Code(c *wire.Coder) {
	m.Coordinator.Code(c)
	m.Addresses.Code(c)
	c.U8((*uint8)(&m.Standing))
	if c.Decoding() && c.Err() == nil && (m.Standing < StandingCandidate || m.Standing > StandingLeaving) {
		c.Refuse("a member of standing %d", m.Standing)
	}
}

// RosterItem is a change of members, as the log records it. It follows the item of its handover.
type RosterItem struct {
	Roster     build.Roster
	FarmMillis int64
	WallMillis int64
	Index      uint64
}

// Code is the canonical encoding.
func (i *RosterItem) Code(c *wire.Coder) {
	i.Roster.Code(c)
	c.I64(&i.FarmMillis)
	c.I64(&i.WallMillis)
	c.U64(&i.Index)
}

// membership says who the coordinators are, were and will be.
type membership struct {
	*basis
	// edited is false while all is as in the genesis. The state then has no record of members, as
	// under rules before build.RulesOperated.
	edited  bool
	members []Member       // sorted by id
	chain   build.Rosters  // only ever appended to, so readers may keep it
	planned []build.Roster // the roster of the handover under way, if that changes members
	// unreconciled says that the treasurer has yet to book what the newest recovery has lost.
	unreconciled bool
}

func newMembership(b *basis) membership {
	var founders []Member
	for i := range b.genesis.Coordinators {
		founders = append(founders, Member{Coordinator: b.genesis.Coordinators[i], Standing: StandingMember})
	}
	return membership{basis: b, members: founders}
}

// Code is the canonical encoding.
func (ms *membership) Code(c *wire.Coder) {
	if c.Bool(&ms.edited); !ms.edited {
		return
	}
	wire.Records(c, &ms.members, MaxCoordinators*(1+maxOldGroups))
	ms.chain.Code(c)
	wire.Records(c, &ms.planned, 1)
	if ms.chain.LastRecovery() != nil {
		c.Bool(&ms.unreconciled)
	}
}

func (ms *membership) record() wire.Record {
	if !ms.edited {
		return nil
	}
	return ms
}

func (ms *membership) rebuild() { ms.touch(kindMembership, ID{}) }

// edit marks the record as changed.
func (ms *membership) edit() {
	ms.edited = true
	ms.touch(kindMembership, ID{})
}

// rosters is the chain after the genesis.
func (ms *membership) rosters() build.Rosters { return slices.Clip(ms.chain) }

// version is that of the present roster.
func (ms *membership) version() uint64 { return uint64(len(ms.chain)) }

// at returns the members of a roster.
func (ms *membership) at(version uint64) []build.Coordinator {
	return ms.chain.At(version, ms.genesis.Coordinators)
}

// present returns the members of the present roster.
func (ms *membership) present() []build.Coordinator { return ms.at(ms.version()) }

// threshold is t of the present roster: how many make a signature or vouch together.
func (ms *membership) threshold() int { return beacon.Threshold(len(ms.present())) }

// next is the roster that the handover under way brings, nil if it changes no members.
func (ms *membership) next() *build.Roster {
	if len(ms.planned) == 0 {
		return nil
	}
	return &ms.planned[0]
}

// coming returns the members that count after the handover under way, if there is one.
func (ms *membership) coming() []build.Coordinator {
	if r := ms.next(); r != nil {
		return r.Members
	}
	return ms.present()
}

// all returns the members of every standing. The next change of members changes the list.
func (ms *membership) all() []Member { return ms.members }

// find returns a member of any standing, or nil. A caller that changes it calls edit.
func (ms *membership) find(id ID) *Member {
	if i := slices.IndexFunc(ms.members, func(m Member) bool { return m.ID == id }); i >= 0 {
		return &ms.members[i]
	}
	return nil
}

// having counts the members that have one of the standings.
func (ms *membership) having(standings ...Standing) int {
	return count(ms.members, func(m Member) bool { return slices.Contains(standings, m.Standing) })
}

// add takes a new member.
func (ms *membership) add(m Member) {
	ms.members = append(ms.members, m)
	slices.SortFunc(ms.members, func(a, b Member) int { return wire.Compare32(a.ID, b.ID) })
	ms.edit()
}

// drop forgets the members that are gone.
func (ms *membership) drop(gone func(Member) bool) {
	if slices.ContainsFunc(ms.members, gone) {
		ms.members = slices.DeleteFunc(ms.members, gone)
		ms.edit()
	}
}

// due says that a change waits for a handover, or for the end of one.
func (ms *membership) due() bool { return ms.having(StandingReady, StandingRemoving) > 0 }

// plan fixes the next roster: all who stay and all who are ready.
func (ms *membership) plan(oldKey beacon.GroupKey) {
	r := build.Roster{Version: ms.version() + 1, OldKey: oldKey}
	for i := range ms.members {
		if m := &ms.members[i]; m.Standing == StandingMember || m.Standing == StandingReady {
			r.Members, r.Addresses = append(r.Members, m.Coordinator), append(r.Addresses, m.Addresses)
		}
	}
	ms.planned = []build.Roster{r}
	ms.edit()
}

// unplan forgets the next roster. The changes that it had stay due.
func (ms *membership) unplan() {
	if ms.next() != nil {
		ms.planned = nil
		ms.edit()
	}
}

// undo takes back the changes that the next roster has: newcomers are candidates again, and
// removed members stay.
func (ms *membership) undo() {
	for i := range ms.members {
		m := &ms.members[i]
		switch in := build.MemberIndex(ms.coming(), m.ID) >= 0; {
		case in && m.Standing == StandingReady:
			m.Standing = StandingCandidate
		case !in && m.Standing == StandingRemoving:
			m.Standing = StandingMember
		}
	}
	ms.unplan()
}

// enact makes the next roster the present one.
func (ms *membership) enact() *RosterItem {
	r := *ms.next()
	for i := range ms.members {
		m := &ms.members[i]
		switch in := build.MemberIndex(r.Members, m.ID) >= 0; {
		case in && m.Standing == StandingReady:
			m.Standing = StandingMember
		case !in && m.Standing == StandingRemoving:
			m.Standing = StandingLeaving
		}
	}
	ms.chain = append(ms.chain, r)
	ms.unplan()
	return &RosterItem{Roster: r, FarmMillis: ms.now, WallMillis: ms.wall, Index: ms.index}
}

// shareIndex is a coordinator's number in a group, from 1; 0 for others.
func shareIndex(group []build.Coordinator, id ID) uint32 {
	return uint32(build.MemberIndex(group, id) + 1)
}
