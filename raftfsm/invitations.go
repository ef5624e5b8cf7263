package raftfsm

import (
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// askAgain is appended to errors that refuse an invitation.
const askAgain = ": ask the admin for a new one (gavel cluster invite)"

// CheckInvitation checks whether an invitation lets an account join in a role. It changes nothing. A used
// invitation is refused even for the account that used it, so that a removed member cannot rejoin. The
// handler of a command that may be sent twice must therefore first check whether the sender has already
// joined.
func (s *State) CheckInvitation(p *build.InvitationProof, role escrow.Role, newcomer ID) build.Outcome {
	v := &p.Invitation
	admin, _ := s.participants.account(s.adminID())
	switch {
	case v.Cluster != s.cluster:
		return build.Refuse(build.CodeNotAllowed, "the invitation is for cluster %x, but this is cluster %x", v.Cluster[:8], s.cluster[:8])
	case s.verify.signature(admin.Key, v.SigningBytes(), v.Signature) != nil:
		return build.Refuse(build.CodeBadSignature, "the invitation is not signed with the admin's current key"+askAgain)
	case s.verify.signature(v.Key, v.AcceptanceBytes(newcomer), p.Acceptance) != nil:
		return build.Refuse(build.CodeBadSignature, "the request to join has no valid signature by the invitation's key")
	case v.Role != role:
		return build.Refuse(build.CodeNotAllowed, "the invitation is for a %v, not for a %v", v.Role, role)
	case s.invitations.expired(v.ExpiresWallMillis):
		return build.Refuse(build.CodeNotAllowed, "the invitation has expired"+askAgain)
	}
	if by, used := s.invitations.user(v.ID()); used && by == s.adminID() {
		return build.Refuse(build.CodeNotAllowed, "the invitation was revoked"+askAgain)
	} else if used {
		return build.Refuse(build.CodeNotAllowed, "the invitation was used already, and it works only once"+askAgain)
	}
	return s.invitations.room("invitations")
}

// withInvitation runs join if the invitation lets the account join in the role. The invitation is used up
// only if join succeeds, so that a newcomer whose name is taken can try another name. A reusable
// invitation is never used up.
func (s *State) withInvitation(p *build.InvitationProof, role escrow.Role, newcomer ID, join func() build.Outcome) build.Outcome {
	if out := s.CheckInvitation(p, role, newcomer); out.Code != build.Done {
		return out
	}
	out := join()
	if out.Code == build.Done && !s.attendance.isReusable(p.Invitation.ID()) {
		s.invitations.add(p.Invitation.ID(), newcomer, p.Invitation.ExpiresWallMillis)
	}
	return out
}
