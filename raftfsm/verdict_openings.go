package raftfsm

import "gavel/raftfsm/build"

// OpeningDuty is a worker's encrypted result (its opening) that a coordinator may now decrypt and propose to Raft.
type OpeningDuty struct {
	Build, Lease, Worker, Commitment ID
	Lodged                           []byte
	Rules                            build.Rules // the build's rules
}

// Openings lists the workers' encrypted results (openings) that may be decrypted now. An opening may be decrypted once
// every worker in the same round has committed to a result or has dropped out.
func (s *State) Openings() []OpeningDuty {
	var out []OpeningDuty
	for _, b := range s.builds.coordinated() {
		for _, a := range b.OpenNow() {
			out = append(out, OpeningDuty{b.ID, a.Lease(b.ID), a.Worker, a.Commitment, a.Lodged, b.Rules})
		}
	}
	return out
}
