package service

import (
	"context"

	"gavel/internal/protocol/buildterms"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// checkRules refuses a new build while the farm's rules are too old. The admin may have just switched them at another
// coordinator, so this coordinator catches up before it refuses.
func (s *Server) checkRules(ctx context.Context) (build.Outcome, error) {
	if s.rulesRefusal() == "" {
		return build.Outcome{}, nil
	}
	if err := s.CatchUp(ctx); err != nil {
		return build.Outcome{}, err
	}
	if why := s.rulesRefusal(); why != "" {
		return build.Refuse(build.CodeRefused, "%s", why), nil
	}
	return build.Outcome{}, nil
}

func (s *Server) rulesRefusal() (why string) {
	s.FSM.Read(func(st *raftfsm.State) { why = buildterms.OldRulesRefusal(st.Rules()) })
	return why
}

// knownRules returns this node's signed statements that it supports a rules version. The list has one
// signature for each version after the first.
func (s *Server) knownRules() ([][]byte, error) {
	var out [][]byte
	for r := build.RulesFirst + 1; r.Known(); r++ {
		sig, err := s.Signer.Sign(build.RulesBytes(s.cluster, r))
		if err != nil {
			return nil, err
		}
		out = append(out, sig)
	}
	return out, nil
}
