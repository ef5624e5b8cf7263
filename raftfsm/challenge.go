package raftfsm

import (
	"slices"

	"gavel/raftfsm/beacon"
	"gavel/raftfsm/build"
)

// challenge takes a challenge of an old result. If it was taken before, it returns the
// same build.
func (s *State) challenge(sender ID, request [16]byte, m *build.Challenge) build.Outcome {
	id := build.ChallengeID(s.cluster, sender, request, m.Transcript())
	if _, ok := s.builds.build(id); ok {
		return build.Outcome{Subject: id}
	}
	claim, out := s.CheckChallenge(sender, m)
	if out.Code != build.Done {
		return out
	}
	pool, _ := s.markets.pool(claim.Pool)
	e, done := s.env(pool)
	defer done()
	b, out := build.NewChallenge(e, sender, s.participants.operatorOf(sender), request, m, claim, s.builds.submitted())
	if out.Code != build.Done {
		return out
	}
	s.builds.add(b)
	s.changed(b)
	return out
}

// CheckChallenge returns the refusal that Apply would give now, and the challenged
// transcript's claim. It checks neither the size of the panel nor the challenger's
// balance.
func (s *State) CheckChallenge(sender ID, m *build.Challenge) (*build.Claim, build.Outcome) {
	claim, err := build.DecodeClaim(m.Claim, s.Rules())
	if err != nil {
		return nil, build.Refuse(build.CodeMalformed, "the claim: %v", err)
	}
	if out := claim.Challengeable(); out.Code != build.Done {
		return nil, out
	}
	pool, ok := s.markets.pool(claim.Pool)
	account, _ := s.participants.account(sender)
	switch {
	case !s.groupKeys.ready():
		return nil, build.Refuse(build.CodeNotReady, "the coordinators have not generated their key yet: try again in a moment")
	case claim.Cluster != s.cluster || !ok:
		return nil, build.Refuse(build.CodeRefused, "the challenged build is of another farm")
	case !build.ValidReason(m.Reason):
		return nil, build.Refuse(build.CodeMalformed, "a reason has at most %d bytes and no control characters", build.MaxReasonBytes)
	case account == nil:
		return nil, build.Refuse(build.CodeUnknownAccount, "the challenger has no account")
	case pool.Lane == build.LaneHouse && (s.participants.operatorOf(sender) == "" && !account.Founder || s.participants.outside(s.participants.operatorOf(sender))):
		return nil, s.privateRefusal(sender, "challenger")
	}
	if out := s.roomForBuild(); out.Code != build.Done {
		return nil, out
	}
	if w, ok := s.withdrawals.of(claim.Build); ok {
		return nil, build.Refuse(build.CodeExists, "this result was withdrawn already, by challenge %x", w.Challenge)
	}
	if s.builds.contested(claim.Build) {
		return nil, build.Refuse(build.CodeExists, "this result is under challenge already")
	}
	return claim, s.certified(claim, m)
}

// certified checks that the group has signed the transcript that a challenge shows,
// under its present or a former key.
func (s *State) certified(claim *build.Claim, m *build.Challenge) build.Outcome {
	if !s.groupKeys.known(claim.GroupKey) {
		return build.Refuse(build.CodeRefused, "the build was certified under a group key that is not, or no longer, known here")
	}
	if !slices.Contains(m.Certificate.Transcripts, m.Transcript()) {
		return build.Refuse(build.CodeNoMatch, "the certificate is not about the transcript that is shown")
	}
	msg := beacon.Message(s.cluster, build.PurposeCertificate, build.CertificateSubject(m.Certificate.Transcripts), 0)
	if err := s.checkCertificate(claim.GroupKey, msg, m.Certificate.Signature); err != nil {
		return build.Refuse(build.CodeBadBeacon, "the certificate: %v", err)
	}
	return build.Outcome{}
}

// withdraw takes back a result that a challenge has refuted. It answers no submission
// any more, and the log says that it was withdrawn.
func (s *State) withdraw(b *build.Build, panel ID) {
	item := s.withdrawals.add(b, panel)
	s.builds.retract(item.Build)
	s.evidence.leave(Item{Withdrawal: item})
}
