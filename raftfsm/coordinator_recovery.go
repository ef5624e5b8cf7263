package raftfsm

import (
	"bytes"
	"slices"

	"gavel/raftfsm/beacon"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// This file implements recovery, which lets a farm continue without a majority
// of its coordinators.

// NextRecovery prepares a recovery from the current state. It returns an incomplete roster, and the
// ceremony in which to generate the new group key. The caller completes the roster with its only member,
// the group key, the time, the reason and the admin's signature.
func (s *State) NextRecovery() (build.Roster, beacon.Ceremony) {
	return s.nextRecovery(s.index), beacon.Ceremony{Cluster: s.cluster, Round: s.groupKeys.nextRound(), Members: 1}
}

// Submitted returns how many builds were submitted so far.
func (s *State) Submitted() uint64 { return s.builds.submitted() }

func (s *State) nextRecovery(entry uint64) build.Roster {
	admin, _ := s.participants.account(s.adminID())
	return build.Roster{Version: s.membership.version() + 1, OldKey: s.groupKeys.key(), Recovery: &build.Recovery{
		Entry: entry, State: s.root, Builds: s.builds.submitted(), KeptMillis: s.wall,
		Earlier: s.membership.rosters().RecoveryID(s.cluster), AdminKey: slices.Clone(admin.Key),
	}}
}

// recover replaces the roster with a single coordinator and a new group key.
func (s *State) recover(m *build.Recover) build.Outcome {
	if out := s.mayRecover(&m.Roster); out.Code != build.Done {
		return out
	}
	keys, out := s.groupKeys.soleKeyGeneration(m.Deal, m.Roster.GroupKey)
	if out.Code != build.Done {
		return out
	}
	if c := &m.Roster.Members[0]; s.membership.find(c.ID) == nil {
		if out := s.participants.openCoordinator(c.ID, c.Key, c.Name, c.Operator); out.Code != build.Done {
			return out
		}
	}
	s.groupKeys.replace(keys)
	s.groupKeys.endHandover("the farm was recovered")
	s.evidence.addItem(Item{Roster: s.membership.replace(m.Roster, s.books.treasurer() != ID{})})
	for _, o := range s.oldGroups.all() {
		if !o.Lost {
			s.abandonGroup(o)
		}
	}
	// Mark all workers absent. A worker that has not accepted the recovery would
	// otherwise get work, miss it, and be fined.
	for _, w := range s.participants.everyWorker() {
		s.participants.setAbsent(w, true)
	}
	return build.Outcome{Subject: m.Roster.ID(s.cluster)}
}

// mayRecover checks that the admin has signed a recovery of exactly this state.
func (s *State) mayRecover(r *build.Roster) build.Outcome {
	if err := r.CheckRecovery(s.cluster); err != nil {
		return build.Refuse(build.CodeBadSignature, "%v", err)
	}
	want, c := s.nextRecovery(s.before), &r.Members[0]
	want.Recovery.WallMillis, want.Recovery.Reason = r.Recovery.WallMillis, r.Recovery.Reason
	switch had := s.membership.find(c.ID); {
	case !bytes.Equal(r.Recovery.AdminKey, want.Recovery.AdminKey):
		return build.Refuse(build.CodeNotAllowed, "only the admin may sign a recovery")
	case !s.groupKeys.ready():
		return build.Refuse(build.CodeNotReady, "the coordinators have not generated their first key yet")
	case r.Version != want.Version || r.OldKey != want.OldKey || !bytes.Equal(wire.Encode(r.Recovery), wire.Encode(want.Recovery)):
		return build.Refuse(build.CodeStale, "the recovery was signed for a different farm state than the current one")
	case had == nil && !s.keyrings.freshKey(c.Key), had != nil && s.keyrings.revoked(c.ID):
		return build.Refuse(build.CodeNotAllowed, "the key of %s was revoked or removed, or belongs to another account", c.Name)
	case had != nil && !bytes.Equal(wire.Encode(&had.Coordinator), wire.Encode(c)):
		return build.Refuse(build.CodeExists, "the name and the sealing key of %s cannot change", had.Name)
	case s.oldGroups.full():
		return build.Refuse(build.CodeBusy, "running builds still use %d former group keys, which is the limit", maxOldGroups)
	}
	return s.membership.roomInChain()
}

// soleKeyGeneration returns a finished key generation for a group of one coordinator. raw is that coordinator's
// encoded beacon.Deal. soleKeyGeneration checks that the deal produces the given group key.
func (g *groupKeys) soleKeyGeneration(raw []byte, key beacon.GroupKey) (*KeyGeneration, build.Outcome) {
	var deal beacon.Deal
	var group *beacon.Group
	c := beacon.Ceremony{Cluster: g.cluster, Round: g.nextRound(), Members: 1}
	err := wire.Decode(raw, &deal)
	if err == nil {
		err = g.verify.deal(&deal, c)
	}
	if err == nil {
		group, err = g.verify.assemble(c, []*beacon.Deal{&deal})
	}
	if err != nil || group.Key != key {
		return nil, build.Refuse(build.CodeMalformed, "the recovery's key shares do not produce the roster's group key")
	}
	k := &KeyGeneration{Round: c.Round, Done: true, Qualified: []uint32{1}, Group: *group}
	k.sized(1)
	k.Deals[0], k.Answered[0] = raw, true
	return k, build.Outcome{}
}

// replace makes a recovery's roster the current roster, and forgets all other
// members and candidates.
func (ms *membership) replace(r build.Roster, money bool) *RosterItem {
	ms.members = []Member{{Coordinator: r.Members[0], Addresses: r.Addresses[0], Standing: StandingMember}}
	ms.chain, ms.planned, ms.unreconciled = append(ms.chain, r), nil, money
	ms.markChanged()
	return &RosterItem{Roster: r, FarmMillis: ms.now, WallMillis: ms.wall, Index: ms.index}
}

// markReconciled records that the treasurer has entered the payments that a recovery lost. This unfreezes payouts and
// transfers.
func (ms *membership) markReconciled() {
	ms.unreconciled = false
	ms.markChanged()
}

// awaitsReconciliation reports whether the treasurer must still enter the payouts that the latest recovery of the farm lost.
func (ms *membership) awaitsReconciliation() bool { return ms.unreconciled }
