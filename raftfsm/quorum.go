package raftfsm

import (
	"gavel/raftfsm/beacon"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// mayLose refuses to revoke a coordinator's key if fewer than t would be left, in the present roster
// or in the coming one.
func (ks *keyrings) mayLose(account ID) build.Outcome {
	for _, roster := range [][]build.Coordinator{ks.membership.present(), ks.membership.coming()} {
		left := count(roster, func(m build.Coordinator) bool { return m.ID != account && !ks.revoked(m.ID) })
		if t := beacon.Threshold(len(roster)); shareIndex(roster, account) != 0 && left < t {
			return build.Refuse(build.CodeQuorum, "%d coordinators would be left and %d are needed: the farm would stand still", left, t)
		}
	}
	return build.Outcome{}
}

// quorum checks that at least t of a roster have signed msg with keys that are not
// revoked.
func (ks *keyrings) quorum(roster []build.Coordinator, msg []byte, vouches []build.Vouch) build.Outcome {
	good := 0
	for i := range vouches {
		v := &vouches[i]
		if i > 0 && wire.Compare32(vouches[i-1].Coordinator, v.Coordinator) >= 0 {
			return build.Refuse(build.CodeMalformed, "coordinators are not in ascending order")
		}
		if shareIndex(roster, v.Coordinator) == 0 {
			return build.Refuse(build.CodeNotAllowed, "only coordinators vouch")
		}
		if ks.signed(v.Coordinator, msg, v.Signature) {
			good++
		}
	}
	if t := beacon.Threshold(len(roster)); good < t {
		return build.Refuse(build.CodeQuorum, "%d coordinators signed, want %d", good, t)
	}
	return build.Outcome{}
}

// signed says whether a coordinator has signed msg with a key that is not revoked.
func (ks *keyrings) signed(coordinator ID, msg, signature []byte) bool {
	a, ok := ks.participants.account(coordinator)
	return ok && !ks.revoked(coordinator) && ks.verify.signature(a.Key, msg, signature) == nil
}
