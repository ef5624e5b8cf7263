package raftfsm

import (
	"slices"

	"gavel/raftfsm/build"
)

// Coordinators ask for a hold before they serve a call or propose a command, as they ask for admission. Apply never asks.

// AdmissionHeld is the word that the farm gives a held key in place of its Admission.
const AdmissionHeld = "held"

// KeyHold returns the admin's hold of the farm's keys, or nil. A hold lasts from a restore until the admin has confirmed
// the list of keys.
func (s *State) KeyHold() *build.Admit {
	recovery := s.membership.rosters().RecoveryID(s.cluster)
	if recovery == (ID{}) || s.participants.operatorOf(recovery) == "" {
		return nil
	}
	return build.KeyHold(recovery)
}

// Holds reports whether an account or a key must wait for the end of a KeyHold. Only the admin and the coordinators
// need not.
func (s *State) Holds(account ID) bool {
	return s.KeyHold() != nil && account != s.adminID() && s.membership.find(account) == nil
}

// withoutKeyHolds removes the operators that only stand for a recovery.
func (s *State) withoutKeyHolds(operators []*build.Admit) []*build.Admit {
	for _, r := range s.membership.rosters() {
		if r.Recovery != nil {
			name := build.KeyHold(r.ID(s.cluster)).Operator
			operators = slices.DeleteFunc(operators, func(a *build.Admit) bool { return a.Operator == name })
		}
	}
	return operators
}
