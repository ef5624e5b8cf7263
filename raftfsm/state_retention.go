package raftfsm

import (
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// retention holds the coordinators' settings for how long the farm keeps stored data. No rule of the state machine
// depends on them.
type retention struct {
	*basis
	agreed build.Retention
}

// Retention returns the retention settings that the coordinators have reported under build.RuleRetention. Callers may
// keep the result.
func (s *State) Retention() build.Retention { return s.retention.current() }

func (r *retention) current() build.Retention { return r.agreed }

// reportRetention applies a command in which a coordinator reports its retention settings.
func (s *State) reportRetention(sender ID, m *build.Retain) build.Outcome {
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

// record returns the retention settings for the state hash. It returns nil until a coordinator has reported its
// settings, so that farms under older rules keep their state hash.
func (r *retention) record() wire.Record {
	if r.agreed.Changes == 0 {
		return nil
	}
	return &r.agreed
}

// codeAll encodes or decodes the retention settings at the end of a snapshot. They are omitted until a coordinator has
// reported its settings.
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
