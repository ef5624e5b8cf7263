package raftfsm

import (
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// applyAccess carries out the commands by which newcomers get an account. known is false for other
// commands, and for all before RulesOperated.
func (s *State) applyAccess(m *build.Command) (out build.Outcome, known bool) {
	if s.Rules() < build.RulesOperated {
		return out, false
	}
	switch m.Type {
	case build.TypeJoinWorker:
		return decoded(m, func(p *build.JoinWorker) build.Outcome { return s.joinWorker(m.Sender, p) }), true
	}
	return out, false
}

// newcomerKey is the key in such a command, if it is that of the command's sender.
func (s *State) newcomerKey(m *build.Command) (key []byte, ok bool) {
	var join build.JoinWorker
	switch {
	case s.Rules() < build.RulesOperated:
	case m.Type == build.TypeJoinWorker && wire.Decode(m.Payload, &join) == nil:
		key = join.Key
	}
	return key, key != nil && build.AccountID(key) == m.Sender
}
