package raftfsm

import (
	"slices"

	"gavel/raftfsm/beacon"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// Standing is the stage that a coordinator has reached in joining or leaving the cluster.
type Standing uint8

// These are the stages of a coordinator's membership, in the order in which it passes through them. The numbers must
// never change; new ones are appended.
const (
	StandingCandidate Standing = 1 // has joined, and is copying logs and blobs
	StandingReady     Standing = 2 // has copied everything, and is waiting for the handover
	StandingMember    Standing = 3
	StandingRemoving  Standing = 4 // removed by the admin, but in the roster until the handover
	StandingLeaving   Standing = 5 // no longer in the roster, but still serves the builds that began while it was a member
)

func (s Standing) String() string {
	return [...]string{"", "candidate", "ready", "member", "removing", "leaving"}[s]
}

// Counts reports whether a coordinator in this membership stage belongs to the current roster.
func (s Standing) Counts() bool { return s == StandingMember || s == StandingRemoving }

// Member is a coordinator that is in the cluster, or is joining or leaving it.
type Member struct {
	build.Coordinator
	Addresses build.Addresses // the addresses that the member last reported
	Standing  Standing
}

// Code encodes or decodes the value in its canonical form.
func (m *Member) Code(c *wire.Coder) {
	m.Coordinator.Code(c)
	m.Addresses.Code(c)
	c.U8((*uint8)(&m.Standing))
	if c.Decoding() && c.Err() == nil && (m.Standing < StandingCandidate || m.Standing > StandingLeaving) {
		c.Refuse("unknown member state %d", m.Standing)
	}
}

// RosterItem is the log's record of a change in the set of coordinators. It follows the HandoverItem for the new group
// key of the same change.
type RosterItem struct {
	Roster     build.Roster
	FarmMillis int64
	WallMillis int64
	Index      uint64
}

// Code encodes or decodes the value in its canonical form.
func (i *RosterItem) Code(c *wire.Coder) {
	i.Roster.Code(c)
	c.I64(&i.FarmMillis)
	c.I64(&i.WallMillis)
	c.U64(&i.Index)
}

// membership holds the current, former and planned coordinators.
type membership struct {
	*basis
	// edited is false until the member list first changes after genesis. While it is false, the state hash
	// includes no membership record, and so matches the hash of releases before build.RulesOperated.
	edited  bool
	members []Member       // sorted by id
	chain   build.Rosters  // only ever appended to, so readers may keep it
	planned []build.Roster // the roster that the current handover will install, if the members change
	// unreconciled is true until the treasurer has entered again the payments that the latest recovery of the farm lost.
	unreconciled bool
}

func newMembership(b *basis) membership {
	var founders []Member
	for i := range b.genesis.Coordinators {
		founders = append(founders, Member{Coordinator: b.genesis.Coordinators[i], Standing: StandingMember})
	}
	return membership{basis: b, members: founders}
}

// Code encodes or decodes the value in its canonical form.
func (ms *membership) Code(c *wire.Coder) {
	c.Bool(&ms.edited)
	if !ms.edited {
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

// markChanged marks the membership record as changed, so that the state hash includes it and is updated.
func (ms *membership) markChanged() {
	ms.edited = true
	ms.touch(kindMembership, ID{})
}

// rosters returns all rosters after the genesis.
func (ms *membership) rosters() build.Rosters { return slices.Clip(ms.chain) }

// version returns the version of the current roster.
func (ms *membership) version() uint64 { return uint64(len(ms.chain)) }

// at returns the members of the roster with the given version.
func (ms *membership) at(version uint64) []build.Coordinator {
	return ms.chain.At(version, ms.genesis.Coordinators)
}

// currentMembers returns the members of the current roster.
func (ms *membership) currentMembers() []build.Coordinator { return ms.at(ms.version()) }

// threshold returns how many coordinators of the current roster are needed to make a group signature or to
// approve a command.
func (ms *membership) threshold() int { return beacon.Threshold(len(ms.currentMembers())) }

// next returns the roster that the current handover will install, or nil if the
// members do not change.
func (ms *membership) next() *build.Roster {
	if len(ms.planned) == 0 {
		return nil
	}
	return &ms.planned[0]
}

// nextMembers returns the members after the current handover. If no membership change is planned, it returns
// the current members.
func (ms *membership) nextMembers() []build.Coordinator {
	if r := ms.next(); r != nil {
		return r.Members
	}
	return ms.currentMembers()
}

// all returns all members, whatever their state. The list is valid only until the
// members change.
func (ms *membership) all() []Member { return ms.members }

// find returns a member in any state, or nil. A caller that changes the member must call markChanged.
func (ms *membership) find(id ID) *Member {
	if i := slices.IndexFunc(ms.members, func(m Member) bool { return m.ID == id }); i >= 0 {
		return &ms.members[i]
	}
	return nil
}

// countInStages counts the members that are in one of the given membership stages.
func (ms *membership) countInStages(standings ...Standing) int {
	return count(ms.members, func(m Member) bool { return slices.Contains(standings, m.Standing) })
}

// add adds a new member.
func (ms *membership) add(m Member) {
	ms.members = append(ms.members, m)
	slices.SortFunc(ms.members, func(a, b Member) int { return wire.Compare32(a.ID, b.ID) })
	ms.markChanged()
}

// drop removes the members for which gone returns true.
func (ms *membership) drop(gone func(Member) bool) {
	if slices.ContainsFunc(ms.members, gone) {
		ms.members = slices.DeleteFunc(ms.members, gone)
		ms.markChanged()
	}
}

// changePending reports whether a membership change is waiting for a handover to start or to finish.
func (ms *membership) changePending() bool {
	return ms.countInStages(StandingReady, StandingRemoving) > 0
}

// planRoster plans the next roster. It consists of the members that stay and the candidates that are ready.
func (ms *membership) planRoster(oldKey beacon.GroupKey) {
	r := build.Roster{Version: ms.version() + 1, OldKey: oldKey}
	for i := range ms.members {
		if m := &ms.members[i]; m.Standing == StandingMember || m.Standing == StandingReady {
			r.Members, r.Addresses = append(r.Members, m.Coordinator), append(r.Addresses, m.Addresses)
		}
	}
	ms.planned = []build.Roster{r}
	ms.markChanged()
}

// discardPlan discards the next roster. The membership changes remain pending.
func (ms *membership) discardPlan() {
	if ms.next() != nil {
		ms.planned = nil
		ms.markChanged()
	}
}

// cancelChanges drops the planned changes to the set of coordinators. Those that were about to join become candidates
// again. Those that were about to be removed remain members.
func (ms *membership) cancelChanges() {
	for i := range ms.members {
		m := &ms.members[i]
		switch in := build.MemberIndex(ms.nextMembers(), m.ID) >= 0; {
		case in && m.Standing == StandingReady:
			m.Standing = StandingCandidate
		case !in && m.Standing == StandingRemoving:
			m.Standing = StandingMember
		}
	}
	ms.discardPlan()
}

// installNextRoster makes the next roster the current roster.
func (ms *membership) installNextRoster() *RosterItem {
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
	ms.discardPlan()
	return &RosterItem{Roster: r, FarmMillis: ms.now, WallMillis: ms.wall, Index: ms.index}
}

// shareIndex returns a coordinator's number in a group, starting at 1. It
// returns 0 for a non-member.
func shareIndex(group []build.Coordinator, id ID) uint32 {
	return uint32(build.MemberIndex(group, id) + 1)
}
