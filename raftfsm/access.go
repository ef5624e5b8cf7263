package raftfsm

import (
	"gavel/raftfsm/build"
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

// notProven refuses a command that needs RuleJobsProven while the farm runs older rules. Older releases
// cannot decode such a command and answer CodeMalformed, so notProven returns the same code.
func notProven(what string) build.Outcome {
	return build.Refuse(build.CodeMalformed, "%s need rules %d or newer (gavel cluster rules)", what, build.RuleJobsProven.Since())
}

func (s *State) changeCIRule(sender ID, m *build.ChangeCIRule) build.Outcome {
	if m.Rule.Demands != (build.CIDemands{}) && !s.Rules().Has(build.RuleJobsProven) {
		return notProven("the demands of a CI rule")
	}
	return s.jobs.changeRule(sender, m)
}

// startJob opens a job's account if a threshold of coordinators have each checked the job's token.
func (s *State) startJob(m *build.StartJob) build.Outcome {
	if m.Run != (ID{}) && !s.Rules().Has(build.RuleJobsProven) {
		return notProven("the claims of a CI job")
	}
	if out := s.keyrings.quorum(s.membership.present(), m.VouchBytes(s.cluster), m.Vouches); out.Code != build.Done {
		return out
	}
	return s.jobs.start(m)
}
