package raftfsm

import (
	"bytes"
	"cmp"
	"fmt"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// applyRoster applies a command that changes the set of coordinators.
func (s *State) applyRoster(m *build.Command) build.Outcome {
	switch m.Type {
	case build.TypeJoin:
		return decoded(m, func(p *build.Join) build.Outcome { return s.joinCluster(m.Sender, p) })
	case build.TypeReady:
		return decoded(m, func(p *build.Ready) build.Outcome { return s.membership.ready(m.Sender, p) })
	case build.TypeEndorse:
		return decoded(m, func(p *build.Endorse) build.Outcome { return s.groupKeys.endorse(m.Sender, p) })
	}
	return s.applyAdmin(m)
}

// joinCluster adds the holder of an invitation as a candidate coordinator. If the candidate joins again, only its addresses are updated.
func (s *State) joinCluster(sender ID, m *build.Join) build.Outcome {
	if had := s.membership.find(sender); had != nil && had.Standing < StandingRemoving {
		if had.Name != m.Name || !bytes.Equal(had.SealKey, m.SealKey) {
			return build.Refuse(build.CodeExists, "this key has joined already as %s, and a coordinator's name and sealing key cannot change", had.Name)
		}
		if had.Standing == StandingCandidate && had.Addresses != m.Addresses && m.Addresses.Printable() {
			had.Addresses = m.Addresses
			s.membership.markChanged()
		}
		return build.Outcome{Subject: sender}
	}
	if a, ok := s.participants.account(sender); ok {
		return build.Refuse(build.CodeExists, "this key is or was used by %s: a coordinator must join with a new key, in an empty directory", a.Name)
	}
	operator := cmp.Or(m.Invitation.Invitation.Operator, m.Name)
	return s.withInvitation(&m.Invitation, escrow.Coordinator, sender, func() build.Outcome {
		if len(m.SealKey) != 32 || !m.Addresses.Printable() {
			return build.Refuse(build.CodeMalformed, "a coordinator needs a sealing key of 32 bytes, and addresses of the form HOST:PORT")
		}
		if out := s.membership.checkRoomFor(m.Name); out.Code != build.Done {
			return out
		}
		out := s.participants.openCoordinator(sender, m.Key, m.Name, operator)
		if out.Code == build.Done {
			s.membership.add(Member{
				Coordinator: build.Coordinator{ID: sender, Name: m.Name, Operator: operator, Key: m.Key, SealKey: m.SealKey},
				Addresses:   m.Addresses, Standing: StandingCandidate,
			})
		}
		return out
	})
}

// checkRoomFor refuses a candidate if a member already has the same name, or if the cluster is full.
func (ms *membership) checkRoomFor(name string) build.Outcome {
	for i := range ms.members {
		switch m := &ms.members[i]; {
		case m.Name != name || m.Standing == StandingLeaving:
		case m.Standing == StandingRemoving:
			return build.Refuse(build.CodeBusy, "the name %q can be used again only after its coordinator's removal has finished (gavel cluster status --wait)", name)
		default:
			return build.Refuse(build.CodeExists, "the name %q is taken: choose another, or remove that coordinator first (gavel cluster remove)", name)
		}
	}
	if len(ms.members)-ms.countInStages(StandingLeaving) >= MaxCoordinators {
		return build.Refuse(build.CodeRefused, "the cluster has %d coordinators and candidates, which is the limit: remove one first (gavel cluster remove)", MaxCoordinators)
	}
	return ms.roomInChain()
}

// roomInChain refuses a membership change if the farm already has build.MaxRosters rosters. Each change adds a roster to the chain.
func (ms *membership) roomInChain() build.Outcome {
	if len(ms.chain)+len(ms.planned) >= build.MaxRosters {
		return build.Refuse(build.CodeRefused, "the cluster's membership has changed %d times, which is the limit for a farm", build.MaxRosters)
	}
	return build.Outcome{}
}

// openCoordinator opens a candidate's account. The caller has checked that no member has the name. If a removed
// coordinator's account still has the name, that old account is renamed and keeps its credits. Its new name contains "~",
// which no account may choose.
func (ps *participants) openCoordinator(id ID, key []byte, name, operator string) build.Outcome {
	var former *Account
	for _, a := range ps.accounts { // at most one account has the name, so the iteration order does not matter
		if a.Name == name && a.Role == escrow.Coordinator {
			former = a
			a.Name = fmt.Sprintf("%.51s~%x", name, a.ID[:6])
			ps.touch(kindAccount, a.ID)
		}
	}
	out := ps.open(id, key, name, operator, escrow.Coordinator)
	if out.Code != build.Done && former != nil {
		former.Name = name
	}
	return out
}

// ready records the sender's addresses. If the sender is a candidate, it also records that the candidate has copied the logs and blobs.
func (ms *membership) ready(sender ID, m *build.Ready) build.Outcome {
	member := ms.find(sender)
	switch {
	case member == nil:
		return build.Refuse(build.CodeNotAllowed, "only a coordinator may do this")
	case !m.Addresses.Printable():
		return build.Refuse(build.CodeMalformed, "an address must have the form HOST:PORT")
	case member.Standing == StandingCandidate:
		member.Standing = StandingReady
	}
	had, told := &member.Addresses, &m.Addresses
	had.API, had.Raft, had.Log = cmp.Or(told.API, had.API), cmp.Or(told.Raft, had.Raft), cmp.Or(told.Log, had.Log)
	ms.markChanged()
	return build.Outcome{Subject: sender}
}

// removeMember removes a candidate at once. A full member is removed at the next handover of the coordinators' group key.
func (s *State) removeMember(m *build.Remove) build.Outcome {
	ms := &s.membership
	member := ms.find(m.Member)
	coming := shareIndex(ms.nextMembers(), m.Member) != 0
	switch a, known := s.participants.account(m.Member); {
	case !build.ValidReason(m.Reason):
		return build.Refuse(build.CodeMalformed, "a reason must have at most %d bytes and no control characters", build.MaxReasonBytes)
	case !known || a.Role != escrow.Coordinator:
		return build.Refuse(build.CodeUnknownAccount, "there is no such coordinator (gavel cluster status lists the coordinators)")
	case member == nil || member.Standing >= StandingRemoving:
		return build.Outcome{Subject: m.Member}
	case member.Standing == StandingMember:
		if out := s.checkRemovable(member); out.Code != build.Done {
			return out
		}
		member.Standing = StandingRemoving
		ms.markChanged()
	case coming && s.groupKeys.nextKeyGenerated():
		return build.Refuse(build.CodeBusy, "%s is still joining: try again in a moment", member.Name)
	default:
		ms.drop(func(x Member) bool { return x.ID == m.Member })
	}
	if coming {
		s.groupKeys.abortKeyGeneration()
	}
	return build.Outcome{Subject: m.Member}
}

// checkRemovable refuses a member's removal if the cluster could not continue without that member.
func (s *State) checkRemovable(member *Member) build.Outcome {
	stays := func(m Member) bool { return m.Standing == StandingMember && m.ID != member.ID }
	left := count(s.membership.all(), stays)
	trusted := count(s.membership.all(), func(m Member) bool { return stays(m) && !s.keyrings.revoked(m.ID) })
	switch {
	case !s.groupKeys.ready():
		return build.Refuse(build.CodeNotReady, "the coordinators have not generated their first key yet")
	case left == 0:
		return build.Refuse(build.CodeQuorum, "%s is the last coordinator: let another one join first (gavel cluster invite)", member.Name)
	case 2*trusted <= left:
		return build.Refuse(build.CodeQuorum, "%d of the %d coordinators that would be left have revoked keys: remove those first", left-trusted, left)
	}
	return s.membership.roomInChain()
}
