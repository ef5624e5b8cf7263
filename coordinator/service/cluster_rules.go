package service

import "gavel/raftfsm/build"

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
