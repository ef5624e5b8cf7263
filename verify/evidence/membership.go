package evidence

import (
	"fmt"
	"slices"

	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/verify/tlog"
)

// Membership says who the coordinators were at each size of a log. All its rosters follow from the
// genesis by their signatures. A value never changes.
type Membership struct {
	genesis *raftfsm.Genesis
	cluster ID
	rosters build.Rosters
	leaves  []uint64 // of rosters[i]
}

// Founders returns the membership of a log without a change of members.
func Founders(g *raftfsm.Genesis) Membership { return Membership{genesis: g, cluster: g.Digest()} }

// After returns the membership after more events of the log. If a roster among them is not signed by a
// majority of the one before, it returns an error, and the membership up to there.
func (m Membership) After(events []Event) (Membership, error) {
	m.rosters, m.leaves = slices.Clip(m.rosters), slices.Clip(m.leaves)
	for _, e := range events {
		l, err := Read(e.Entry)
		if err != nil || l.Roster == nil {
			continue
		}
		r, err := l.Roster.record()
		if n := len(m.leaves); err == nil && (r.Version != uint64(n)+1 || n > 0 && e.Leaf <= m.leaves[n-1]) {
			err = fmt.Errorf("it does not come next after roster %d", n)
		}
		if err == nil {
			err = r.Follows(m.cluster, m.rosters.Newest(m.genesis.Coordinators))
		}
		if err != nil {
			return m, fmt.Errorf("roster %d in leaf %d: %w", l.Roster.Version, e.Leaf, err)
		}
		m.rosters, m.leaves = append(m.rosters, r), append(m.leaves, e.Leaf)
	}
	return m, nil
}

// Rosters returns all changes of members.
func (m Membership) Rosters() build.Rosters { return m.rosters }

// Version returns which roster is in force in a log of size leaves: the last one among them.
func (m Membership) Version(size uint64) uint64 {
	n, _ := slices.BinarySearch(m.leaves, size)
	return uint64(n)
}

// At returns the members of that roster.
func (m Membership) At(size uint64) []build.Coordinator {
	return m.rosters.At(m.Version(size), m.genesis.Coordinators)
}

// Trust returns who must sign a checkpoint of size leaves: the cluster's key, here its first one, and
// a majority of the roster in force.
func (m Membership) Trust(size uint64) tlog.Trust {
	return TrustIn(tlog.Origin(m.cluster), m.genesis.ClusterKey, m.At(size))
}

// TrustIn returns the trust in a log's key together with a majority of members.
func TrustIn(origin string, logKey []byte, members []build.Coordinator) tlog.Trust {
	t := tlog.Trust{Origin: origin, LogKey: logKey, Quorum: tlog.Majority(len(members))}
	for _, c := range members {
		t.Cosigners = append(t.Cosigners, tlog.Cosigner{Name: tlog.CosignerName(origin, c.Name), PKIX: c.Key})
	}
	return t
}

// StatusMembership returns the membership that a served status list shows, and who must therefore have
// signed the list. Pass that to OpenStatus: only the list's signatures prove at which leaves the
// rosters stand.
func StatusMembership(raw []byte, g *raftfsm.Genesis) (Membership, tlog.Trust, error) {
	m := Founders(g)
	s, err := ReadUnverifiedStatus(raw)
	if err != nil {
		return m, m.Trust(0), nil // OpenStatus says what is wrong with it
	}
	m, err = m.After(s.Events)
	return m, m.Trust(s.Size), err
}
