package audittest

import (
	"slices"

	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/verify/logleaves"
)

// Recovered returns the id of a recovery that leaves the first coordinator, and the farm's status list after it. The
// world stays as it is.
func (w *World) Recovered() (id build.ID, status []byte, _ error) {
	served, err := w.Serve()
	if err != nil {
		return id, nil, err
	}
	return served.recovered(w.Genesis.Coordinators[0], w.Members(0)[0], build.Recovery{}, 0)
}

// Restored is like World.Recovered, for a restore of a backup whose log is s. The coordinator has a new key. times has the
// recovery's dates, and the log grows by `grown` leaves afterwards.
func (s *Served) Restored(times build.Recovery, grown int) (id build.ID, status []byte, _ error) {
	key := s.World.Requesters[0] // any key that no coordinator had
	member := s.Genesis.Coordinators[0]
	member.ID = key.ID
	member.Name = key.Name
	member.Key = key.PKIX
	return s.recovered(member, key, times, grown)
}

func (s *Served) recovered(member build.Coordinator, key *Party, v build.Recovery, grown int) (id build.ID, status []byte, _ error) {
	w := s.World
	v.AdminKey = w.Admin.PKIX
	v.Reason = "fire"
	r := build.Roster{Version: 1, Members: []build.Coordinator{member}, Addresses: make([]build.Addresses, 1), Recovery: &v}
	r.Endorsements = []build.Vouch{{Coordinator: w.Admin.ID, Signature: w.Admin.sign(r.SigningBytes(w.Cluster))}}
	leaf, err := logleaves.RosterLeaf(&raftfsm.RosterItem{Roster: r})
	if err != nil {
		return id, nil, err
	}
	after := *s
	after.Leaves = append(slices.Clip(s.Leaves), leaf)
	after.Cosigners = []*Party{key}
	status, err = after.status(uint64(len(after.Leaves)+grown), [32]byte{})
	return r.ID(w.Cluster), status, err
}
