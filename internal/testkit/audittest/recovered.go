package audittest

import (
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/verify/evidence"
)

// Recovered returns the id of a recovery that leaves the first coordinator, and the farm's status list after it. The
// world stays as it is.
func (w *World) Recovered() (id build.ID, status []byte, _ error) {
	r := build.Roster{Version: 1, Members: w.Genesis.Coordinators[:1], Addresses: make([]build.Addresses, 1), Recovery: &build.Recovery{AdminKey: w.Admin.PKIX, Reason: "fire"}}
	r.Endorsements = []build.Vouch{{Coordinator: w.Admin.ID, Signature: w.Admin.sign(r.SigningBytes(w.Cluster))}}
	served, err := w.Serve()
	if err != nil {
		return id, nil, err
	}
	leaf, err := evidence.RosterLeaf(&raftfsm.RosterItem{Roster: r})
	if err != nil {
		return id, nil, err
	}
	served.Leaves, served.Cosigners = append(served.Leaves, leaf), w.Members(0)[:1]
	status, err = served.Status(uint64(len(served.Leaves)), [32]byte{})
	return r.ID(w.Cluster), status, err
}
