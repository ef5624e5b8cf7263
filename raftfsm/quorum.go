package raftfsm

import (
	"gavel/raftfsm/beacon"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// mayLose refuses to revoke a coordinator's key if the current or the next roster would be left
// with fewer unrevoked keys than its signing threshold. The farm could then sign nothing.
func (ks *keyrings) mayLose(account ID) build.Outcome {
	for _, roster := range [][]build.Coordinator{ks.membership.present(), ks.membership.coming()} {
		left := count(roster, func(m build.Coordinator) bool { return m.ID != account && !ks.revoked(m.ID) })
		if t := beacon.Threshold(len(roster)); shareIndex(roster, account) != 0 && left < t {
			return build.Refuse(build.CodeQuorum, "revoking this key would leave %d coordinators, but %d are needed: the farm would stop", left, t)
		}
	}
	return build.Outcome{}
}

// quorum checks that at least a threshold of the roster's members have signed msg. Revoked keys do not count.
func (ks *keyrings) quorum(roster []build.Coordinator, msg []byte, vouches []build.Vouch) build.Outcome {
	good := 0
	for i := range vouches {
		v := &vouches[i]
		if i > 0 && wire.Compare32(vouches[i-1].Coordinator, v.Coordinator) >= 0 {
			return build.Refuse(build.CodeMalformed, "the signatures are not sorted by coordinator id")
		}
		if shareIndex(roster, v.Coordinator) == 0 {
			return build.Refuse(build.CodeNotAllowed, "only coordinators may sign this command")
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

// signed reports whether a coordinator has signed msg with a key that is not revoked.
func (ks *keyrings) signed(coordinator ID, msg, signature []byte) bool {
	a, ok := ks.participants.account(coordinator)
	return ok && !ks.revoked(coordinator) && ks.verify.signature(a.Key, msg, signature) == nil
}
