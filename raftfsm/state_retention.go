package raftfsm

import (
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// retention holds how long the farm keeps what it stores. No rule depends on it.
type retention struct {
	*basis
	agreed build.Retention
}

// Retention returns what the coordinators have stated under build.RuleRetention. Callers may keep it.
func (s *State) Retention() build.Retention { return s.retention.current() }

func (r *retention) current() build.Retention { return r.agreed }

// retain applies a coordinator's statement of its keys.
func (s *State) retain(sender ID, m *build.Retain) build.Outcome {
	stays := func(id ID) bool {
		member := s.membership.find(id)
		return member != nil && member.Standing != StandingLeaving
	}
	if !stays(sender) {
		return build.Refuse(build.CodeNotAllowed, "only a coordinator may do this")
	}
	s.retention.state(sender, m, stays)
	return build.Outcome{Subject: sender}
}

func (r *retention) state(sender ID, m *build.Retain, stays func(ID) bool) {
	r.agreed.State(sender, m, stays)
	r.touch(kindRetention, ID{})
}

// record returns nil before the first statement, so that farms under older rules keep their state hash.
func (r *retention) record() wire.Record {
	if r.agreed.Changes == 0 {
		return nil
	}
	return &r.agreed
}

// codeAll codes the last part of a snapshot, which is absent before the first statement.
func (r *retention) codeAll(c *wire.Coder) {
	if !c.More(r.record() != nil) {
		return
	}
	r.agreed.Code(c)
	if c.Err() == nil && r.record() == nil {
		c.Refuse("a retention without a statement must be omitted")
	}
}

func (r *retention) rebuild() { r.touch(kindRetention, ID{}) }
