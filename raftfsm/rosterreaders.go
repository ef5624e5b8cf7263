package raftfsm

import (
	"slices"

	"gavel/raftfsm/beacon"
	"gavel/raftfsm/build"
)

// Rosters is the signed chain of rosters after the genesis. Callers may keep it, and must not change it.
func (s *State) Rosters() build.Rosters { return s.membership.rosters() }

// RosterVersion is that of the present roster; 0 is the genesis.
func (s *State) RosterVersion() uint64 { return s.membership.version() }

// Coordinators are the present roster, sorted by id. Callers may keep the list, and must not change it.
func (s *State) Coordinators() []build.Coordinator { return s.membership.present() }

// NextCoordinators are the roster after the handover under way, if there is one, else the present one.
func (s *State) NextCoordinators() []build.Coordinator { return s.membership.coming() }

// RosterOf is the roster that serves a live build. It does not change once the build has left the
// queue. For any other id it is the present one.
func (s *State) RosterOf(id ID) (version uint64, members []build.Coordinator) {
	version = s.membership.version()
	if o := s.oldGroups.of(id); o != nil {
		version = o.Roster
	}
	return version, s.membership.at(version)
}

// Members are the coordinators of every standing, sorted by id.
func (s *State) Members() []Member { return slices.Clone(s.membership.all()) }

// Member returns a coordinator of any standing. A removed one is unknown once no build needs it.
func (s *State) Member(id ID) (Member, bool) {
	if m := s.membership.find(id); m != nil {
		return *m, true
	}
	return Member{}, false
}

// MembersChanging says that a candidate or a removal waits for its handover.
func (s *State) MembersChanging() bool {
	return s.membership.having(StandingCandidate, StandingReady, StandingRemoving) > 0
}

// EndorsementDuty is what a coordinator must sign for the next roster now, nil if nothing.
func (s *State) EndorsementDuty(coordinator ID) []byte { return s.groupKeys.toEndorse(coordinator) }

// SignerOf is the group key that must make a signature that Demands lists.
func (s *State) SignerOf(d Demand) beacon.GroupKey { return s.groupKey(s.signer(d)) }

// ServingGroup is a group that was replaced and still serves the builds that began with it.
type ServingGroup struct {
	Ceremony beacon.Ceremony
	Keys     *KeyGeneration // must not be changed
	Members  []build.Coordinator
	Builds   int // that are not certified yet
}

// ServingGroups lists them, oldest first.
func (s *State) ServingGroups() (out []ServingGroup) {
	for _, o := range s.oldGroups.all() {
		if members := s.membership.at(o.Roster); !o.Lost {
			out = append(out, ServingGroup{s.ceremonyOf(&o.Keys, members), &o.Keys, members, len(o.Builds) + o.uncertified()})
		}
	}
	return out
}
