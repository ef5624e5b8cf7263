package raftfsm

import (
	"container/heap"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// applyAccess applies the commands that give an account to a newcomer: an invited worker or a CI job.
// `known` is false for other commands, and for all commands under rules older than RulesOperated.
func (s *State) applyAccess(m *build.Command) (out build.Outcome, known bool) {
	if !s.Rules().Has(build.RuleNewcomers) {
		return out, false
	}
	switch m.Type {
	case build.TypeJoinWorker:
		return decoded(m, func(p *build.JoinWorker) build.Outcome { return s.joinWorker(m.Sender, p) }), true
	case build.TypeCIRule:
		return decoded(m, func(p *build.ChangeCIRule) build.Outcome { return s.changeCIRule(m.Sender, p) }), true
	case build.TypeReserveToken:
		return decoded(m, func(p *build.TokenUse) build.Outcome { return s.jobs.reserve(m.Sender, p) }), true
	case build.TypeStartJob:
		return decoded(m, s.startJob), true
	case build.TypeEndJob:
		return decoded(m, func(*build.EndJob) build.Outcome { return s.jobs.leave(m.Sender) }), true
	}
	return out, false
}

// newcomerKey returns the public key in the payload of a JoinWorker or ReserveToken command, whose sender
// has no account yet. ok is true only if the sender's id is derived from that key.
func (s *State) newcomerKey(m *build.Command) (key []byte, ok bool) {
	var join build.JoinWorker
	var use build.TokenUse
	switch {
	case !s.Rules().Has(build.RuleNewcomers):
	case m.Type == build.TypeJoinWorker && wire.Decode(m.Payload, &join) == nil:
		key = join.Key
	case m.Type == build.TypeReserveToken && wire.Decode(m.Payload, &use) == nil:
		key = use.Key
	}
	return key, key != nil && build.AccountID(key) == m.Sender
}

// refuseJobsProven refuses a command that needs build.RuleJobsProven while the farm runs older rules. It returns
// CodeMalformed, because older releases cannot decode such a command and answer with that code.
func refuseJobsProven(what string) build.Outcome {
	return build.Refuse(build.CodeMalformed, "%s need rules %d or newer (gavel cluster rules)", what, build.RuleJobsProven.Since())
}

func (s *State) changeCIRule(sender ID, m *build.ChangeCIRule) build.Outcome {
	if m.Rule.Demands != (build.CIDemands{}) && !s.Rules().Has(build.RuleJobsProven) {
		return refuseJobsProven("the demands of a CI rule")
	}
	return s.jobs.changeRule(sender, m)
}

// startJob opens a job's account if a threshold of coordinators have each checked the job's token.
func (s *State) startJob(m *build.StartJob) build.Outcome {
	if m.Run != (ID{}) && !s.Rules().Has(build.RuleJobsProven) {
		return refuseJobsProven("the claims of a CI job")
	}
	if out := s.keyrings.checkQuorum(s.membership.currentMembers(), m.VouchBytes(s.cluster), m.Vouches); out.Code != build.Done {
		return out
	}
	return s.jobs.start(m)
}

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
	if by, used := s.invitations.usedBy(v.ID()); used && by == s.adminID() {
		return build.Refuse(build.CodeNotAllowed, "the invitation was revoked"+askAgain)
	} else if used {
		return build.Refuse(build.CodeNotAllowed, "the invitation was used already, and it works only once"+askAgain)
	}
	return s.invitations.checkCapacity("invitations")
}

// Invitations returns the recorded invitations that admit somebody at a wall time, with their terms, sorted by id.
// Those for one machine have the limit build.SingleUse.
func (s *State) Invitations(wallMillis int64) []build.Reusable {
	return s.admitting(wallMillis, s.attendance.allInvitations())
}

// ReusableInvitations is Invitations without those for one machine.
func (s *State) ReusableInvitations(wallMillis int64) []build.Reusable {
	return s.admitting(wallMillis, s.attendance.allReusable())
}

func (s *State) admitting(wallMillis int64, recorded []*build.Reusable) (valid []build.Reusable) {
	admin, _ := s.participants.account(s.adminID())
	for _, r := range recorded {
		v := &r.Invitation
		if s.admitsAt(wallMillis, v.ID(), v) && s.verify.signature(admin.Key, v.SigningBytes(), v.Signature) == nil {
			valid = append(valid, *r)
		}
	}
	return valid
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

// maxSpent is the maximum number of used passes (single-use credentials) that one spentPasses table remembers.
const maxSpent = 1 << 17

// spentPasses is a table of passes that have been used. A pass is a single-use credential, such as an
// invitation. Each pass stays in the table until it expires, so that it cannot be used twice.
type spentPasses struct {
	*basis
	head ID // the id of the record that stores the field `forgotten`

	uses map[ID]*passUse
	// forgotten is the latest expiry time among the passes that were dropped from `uses`. Any pass that
	// expires at or before this time counts as expired. Without this field, a dropped pass could be used again
	// if the leader's wall clock went back.
	forgotten wallMillis

	// The fields below are derived from the stored records, and are rebuilt when a snapshot is restored.
	expiry deadlineHeap
}

func newSpent(b *basis, what string) spentPasses {
	return spentPasses{basis: b, head: wire.NewHasher("spent").Text(what).Sum(), uses: map[ID]*passUse{}}
}

// passUse records which account has used a single-use credential (a pass), such as an invitation.
type passUse struct {
	Pass, By          ID
	ExpiresWallMillis int64
}

// Code encodes or decodes the value in its canonical form.
func (u *passUse) Code(c *wire.Coder) {
	c.Bytes32(&u.Pass)
	c.Bytes32(&u.By)
	c.I64(&u.ExpiresWallMillis)
}

// wallMillis is a wall-clock time in milliseconds that implements wire.Record.
type wallMillis int64

// Code encodes or decodes the value in its canonical form.
func (w *wallMillis) Code(c *wire.Coder) { c.I64((*int64)(w)) }

// expired reports whether a single-use credential with the given expiry time is no longer valid.
func (p *spentPasses) expired(expiresWallMillis int64) bool {
	return p.expiredAt(p.wall, expiresWallMillis)
}

func (p *spentPasses) expiredAt(wall, expiresWallMillis int64) bool {
	return expiresWallMillis <= max(wall, int64(p.forgotten))
}

// usedBy returns the account that has used a single-use credential (a pass).
func (p *spentPasses) usedBy(pass ID) (account ID, used bool) {
	if u := p.uses[pass]; u != nil {
		return u.By, true
	}
	return ID{}, false
}

// checkCapacity returns a refusal if the table already contains maxSpent used credentials.
func (p *spentPasses) checkCapacity(what string) build.Outcome {
	if len(p.uses) >= maxSpent {
		return build.Refuse(build.CodeBusy, "the farm remembers %d used %s until they expire, which is the limit: try again later", len(p.uses), what)
	}
	return build.Outcome{}
}

// add records that an account has used a single-use credential (a pass). Only the first use is recorded.
func (p *spentPasses) add(pass, by ID, expiresWallMillis int64) {
	if p.uses[pass] == nil {
		p.uses[pass] = &passUse{pass, by, expiresWallMillis}
		heap.Push(&p.expiry, deadlineEntry{expiresWallMillis, pass})
		p.touch(kindSpent, pass)
	}
}

// dropExpired removes the used credentials whose expiry is at or before the given wall time.
func (p *spentPasses) dropExpired(passed int64) {
	for len(p.expiry) > 0 && p.expiry[0].at <= passed {
		e := heap.Pop(&p.expiry).(deadlineEntry)
		delete(p.uses, e.id)
		p.forgotten = max(p.forgotten, wallMillis(e.at))
		p.touch(kindSpent, e.id)
		p.touch(kindSpent, p.head)
	}
}

func (p *spentPasses) record(k recordKey) wire.Record {
	if k.id == p.head && p.forgotten != 0 {
		return &p.forgotten
	}
	return recordIn(p.uses, k.id)
}

func (p *spentPasses) codeAll(c *wire.Coder) {
	p.forgotten.Code(c)
	codeByID(c, &p.uses, maxSpent, func(u *passUse) ID { return u.Pass })
}

func (p *spentPasses) rebuild() {
	p.expiry = nil
	for pass, u := range p.uses { // the loop only fills a heap and a set, so the order does not matter
		heap.Push(&p.expiry, deadlineEntry{u.ExpiresWallMillis, pass})
		p.touch(kindSpent, pass)
	}
	p.touch(kindSpent, p.head)
}
