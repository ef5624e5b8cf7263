package raftfsm

import (
	"slices"

	"gavel/raftfsm/beacon"
	"gavel/raftfsm/build"
)

// Rosters returns the signed chain of rosters after the genesis. Callers may keep it, and must not change it.
func (s *State) Rosters() build.Rosters { return s.membership.rosters() }

// RosterVersion returns the version of the current roster. The genesis has version 0.
func (s *State) RosterVersion() uint64 { return s.membership.version() }

// Coordinators returns the current roster, sorted by id. Callers may keep the list, and must not change it.
func (s *State) Coordinators() []build.Coordinator { return s.membership.currentMembers() }

// NextCoordinators returns the roster after the current handover, or the
// current roster if there is no handover.
func (s *State) NextCoordinators() []build.Coordinator { return s.membership.nextMembers() }

// RosterOf returns the roster of coordinators that is responsible for a live build. Once a build has left
// the queue, it keeps its roster even if the membership changes. If id is not a live build, RosterOf
// returns the current roster.
func (s *State) RosterOf(id ID) (version uint64, members []build.Coordinator) {
	version = s.membership.version()
	if o := s.oldGroups.groupOf(id); o != nil {
		version = o.Roster
	}
	return version, s.membership.at(version)
}

// Members returns all coordinators, including those that are joining or leaving, sorted by id.
func (s *State) Members() []Member { return slices.Clone(s.membership.all()) }

// Member returns a coordinator, whatever its membership state. A removed coordinator is
// forgotten once no build needs it.
func (s *State) Member(id ID) (Member, bool) {
	if m := s.membership.find(id); m != nil {
		return *m, true
	}
	return Member{}, false
}

// MembersChanging reports whether any coordinator is waiting to join or to be removed. Such a change takes
// effect at a handover.
func (s *State) MembersChanging() bool {
	return s.membership.countInStages(StandingCandidate, StandingReady, StandingRemoving) > 0
}

// EndorsementDuty returns the message that a coordinator must sign for the next
// roster, or nil if there is none.
func (s *State) EndorsementDuty(coordinator ID) []byte {
	return s.groupKeys.endorsementMessage(coordinator)
}

// SignerOf returns the key of the coordinator group that must make the signature that d asks for.
func (s *State) SignerOf(d Demand) beacon.GroupKey { return s.groupKey(s.signer(d)) }

// ServingGroup is a former group of coordinators. A handover has replaced the group, but it still signs
// for the builds that began under its key.
type ServingGroup struct {
	Ceremony beacon.Ceremony
	Keys     *KeyGeneration // must not be changed
	Members  []build.Coordinator
	Builds   int // number of the group's builds that are not certified yet
}

// ServingGroups lists the replaced groups that still serve builds, oldest first.
func (s *State) ServingGroups() (out []ServingGroup) {
	for _, o := range s.oldGroups.all() {
		members := s.membership.at(o.Roster)
		if !o.Lost {
			out = append(out, ServingGroup{s.ceremonyOf(&o.Keys, members), &o.Keys, members, len(o.Builds) + o.uncertified()})
		}
	}
	return out
}
