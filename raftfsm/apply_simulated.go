package raftfsm

import (
	"bytes"

	"gavel/raftfsm/beacon"
)

// Rehearse starts the state machine of a simulated farm, or resumes it from a snapshot. Command and beacon
// signatures are not checked, and no state hash or log records are computed. So a simulation can run
// thousands of farms a minute. All other rules are the same as in Apply. Do not use Rehearse to check
// other people's data: auditors use NewReplay.
func Rehearse(g *Genesis, snapshot []byte) (*Replay, error) {
	if snapshot == nil {
		if err := g.Validate(); err != nil {
			return nil, err
		}
		s, err := initialState(g, rehearsing{})
		return &Replay{s, &deferred{}}, err
	}
	s, err := restore(g, rehearsing{}, bytes.NewReader(snapshot))
	return &Replay{s, &deferred{}}, err
}

// rehearsing is the verifier for Rehearse. It accepts all signatures, but still checks key generation.
type rehearsing struct{ cryptography }

func (rehearsing) signature(_, _, _ []byte) error { return nil }

func (rehearsing) beacon(beacon.GroupKey, []byte, beacon.Signature) error { return nil }

func (rehearsing) beacons(beacon.GroupKey, [][]byte, []beacon.Signature) error { return nil }

// forgetTouched clears the set of records that an entry has changed.
func (s *State) forgetTouched() {
	s.ledger.ResetTouched()
	s.touched = emptied(s.touched)
}
