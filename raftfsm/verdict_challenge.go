package raftfsm

import (
	"slices"

	"gavel/raftfsm/beacon"
	"gavel/raftfsm/build"
)

// challenge accepts a challenge of an old result. A repeated challenge returns the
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

// CheckChallenge checks a challenge without applying it. It returns the decoded claim about the challenged
// build, and the refusal that Apply would return now, if any. It does not check the panel size or the
// challenger's balance.
func (s *State) CheckChallenge(sender ID, m *build.Challenge) (*build.Claim, build.Outcome) {
	claim, err := build.DecodeClaim(m.Claim, s.Rules())
	if err != nil {
		return nil, build.Refuse(build.CodeMalformed, "cannot decode the challenged build's claim: %v", err)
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
		return nil, build.Refuse(build.CodeRefused, "the challenged build is from another farm")
	case !build.ValidReason(m.Reason):
		return nil, build.Refuse(build.CodeMalformed, "a reason must have at most %d bytes and no control characters", build.MaxReasonBytes)
	case account == nil:
		return nil, build.Refuse(build.CodeUnknownAccount, "the challenger has no account")
	case pool.Lane == build.LaneHouse && (s.participants.operatorOf(sender) == "" && !account.Founder || s.participants.outside(s.participants.operatorOf(sender))):
		return nil, s.privateRefusal(sender, "challenger")
	}
	if out := s.roomForBuild(); out.Code != build.Done {
		return nil, out
	}
	if w, ok := s.withdrawals.withdrawalOf(claim.Build); ok {
		return nil, build.Refuse(build.CodeExists, "this result was withdrawn already, by challenge %x", w.Challenge)
	}
	if s.builds.contested(claim.Build) {
		return nil, build.Refuse(build.CodeExists, "this result is under challenge already")
	}
	return claim, s.checkCertified(claim, m)
}

// checkCertified checks that the group has signed the challenged transcript, with the current group key or a
// former one.
func (s *State) checkCertified(claim *build.Claim, m *build.Challenge) build.Outcome {
	if !s.groupKeys.known(claim.GroupKey) {
		return build.Refuse(build.CodeRefused, "the build was certified under a group key that this farm does not know or no longer keeps")
	}
	if !slices.Contains(m.Certificate.Transcripts, m.Transcript()) {
		return build.Refuse(build.CodeNoMatch, "the certificate is for a different transcript")
	}
	msg := beacon.Message(s.cluster, build.PurposeCertificate, build.CertificateSubject(m.Certificate.Transcripts), 0)
	if err := s.checkCertificate(claim.GroupKey, msg, m.Certificate.Signature); err != nil {
		return build.Refuse(build.CodeBadBeacon, "the build's certificate is invalid: %v", err)
	}
	return build.Outcome{}
}

// withdraw withdraws a result that a challenge has refuted. The result is removed from the cache, and the
// log records the withdrawal.
func (s *State) withdraw(b *build.Build, panel ID) {
	item := s.withdrawals.add(b, panel)
	s.builds.removeFromCache(item.Build)
	s.evidence.addItem(Item{Withdrawal: item})
}
