package evidence

import (
	"fmt"
	"iter"
	"slices"

	"gavel/internal/proof/statusfile"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/verify/tlog"
)

// Membership says who the coordinators were at each size of a log. All its rosters follow from the
// genesis by their signatures, or from a recovery that the reader accepts. A value never changes.
type Membership struct {
	genesis *raftfsm.Genesis
	cluster ID
	rosters build.Rosters
	leaves  []uint64 // of rosters[i]
	// recoveries are the ids that the reader was given.
	recoveries []ID
}

// Founders returns the membership of a log without a change of members.
func Founders(g *raftfsm.Genesis) Membership { return Membership{genesis: g, cluster: g.Digest()} }

// Accepting returns the membership of a reader that was given the ids of recoveries.
func (m Membership) Accepting(recoveries ...ID) Membership {
	m.recoveries = slices.Concat(m.recoveries, recoveries)
	return m
}

// After returns the membership after more events of the log. If a roster among them is not signed by a
// majority of the one before, it returns an error, and the membership up to there. If the newest
// recovery among them is not accepted, it returns a *build.UnacceptedError and the membership before.
func (m Membership) After(events []Event) (Membership, error) { return m.after(slices.Values(events)) }

func (m Membership) after(events iter.Seq[Event]) (Membership, error) {
	next, err := m.signed(events)
	if refused := next.rosters[len(m.rosters):].Accepted(m.cluster, m.recoveries); refused != nil {
		return m, refused
	}
	return next, err
}

func (m Membership) signed(events iter.Seq[Event]) (Membership, error) {
	m.rosters, m.leaves = slices.Clip(m.rosters), slices.Clip(m.leaves)
	for e := range events {
		l, err := Read(e.Entry)
		if err != nil || l.Roster == nil {
			continue
		}
		r, err := l.Roster.record()
		if n := len(m.leaves); err == nil && (r.Version != uint64(n)+1 || n > 0 && e.Leaf <= m.leaves[n-1]) {
			err = fmt.Errorf("the roster is out of order: want roster %d next, in a later leaf than the previous roster", n+1)
		}
		if err == nil {
			err = m.rosters.CheckNext(&r, m.cluster, m.genesis.Coordinators)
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

// GroupKeys is Status.GroupKeys, with the keys that the accepted recoveries put in the place of trusted ones.
func (m Membership) GroupKeys(s *Status, trusted ...[96]byte) [][96]byte {
	keys := s.GroupKeys(m.cluster, trusted...)
	for _, r := range m.rosters {
		if r.Recovery != nil && slices.Contains(keys, r.OldKey) && !slices.Contains(keys, r.GroupKey) {
			keys = s.GroupKeys(m.cluster, append(keys, r.GroupKey)...)
		}
	}
	return keys
}

// Leaf returns where a roster stands in the log. Versions begin with 1.
func (m Membership) Leaf(version uint64) uint64 { return m.leaves[version-1] }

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
	return Founders(g).OfStatus(raw)
}

// OfStatus is StatusMembership for a reader that may accept recoveries. m must have no rosters yet.
func (m Membership) OfStatus(raw []byte) (Membership, tlog.Trust, error) {
	f, err := statusfile.Split(raw)
	if err != nil {
		return m, m.Trust(0), nil // OpenStatus says what is wrong with it
	}
	m, err = m.after(func(yield func(Event) bool) { // only the rosters, because nothing is signed so far
		for leaf, entry := range f.Events(`{"endorsements":`) {
			if l, err := Read(entry); err != nil || l.Roster == nil || !yield(Event{leaf, entry}) {
				return
			}
		}
	})
	return m, m.Trust(f.Says.Size), err
}
