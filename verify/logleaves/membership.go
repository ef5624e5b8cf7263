package logleaves

import (
	"fmt"
	"iter"
	"slices"

	"gavel/internal/proof/statusfile"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/verify/tlog"
)

// Membership is the history of a farm's coordinators, by size of the log. Each roster (list of coordinators) is linked
// to the genesis by a chain of signatures, or comes from a recovery that the reader accepts. A Membership is immutable.
type Membership struct {
	genesis *raftfsm.Genesis
	cluster ID
	rosters build.Rosters
	leaves  []uint64 // of rosters[i]
	// recoveries are the ids of the disaster recoveries that the reader accepts.
	recoveries []ID
}

// Founders returns the initial Membership, which has only the coordinators of the genesis.
func Founders(g *raftfsm.Genesis) Membership { return Membership{genesis: g, cluster: g.Digest()} }

// Accepting returns a copy of m that also accepts the disaster recoveries with the given ids.
func (m Membership) Accepting(recoveries ...ID) Membership {
	m.recoveries = slices.Concat(m.recoveries, recoveries)
	return m
}

// After returns m extended by the roster changes among the given log events. If a roster is not signed by a majority of
// the previous roster, After returns an error and the membership up to that point. If the newest recovery among the
// events is not accepted, it returns a *build.UnacceptedError and the earlier membership.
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

// Rosters returns the rosters (lists of coordinators) that followed the genesis.
func (m Membership) Rosters() build.Rosters { return m.rosters }

// GroupKeys returns the trusted group keys and their successors, like Status.GroupKeys. It also includes the keys with
// which accepted recoveries replaced a trusted key.
func (m Membership) GroupKeys(s *Status, trusted ...[96]byte) [][96]byte {
	keys := s.GroupKeys(m.cluster, trusted...)
	for _, r := range m.rosters {
		if r.Recovery != nil && slices.Contains(keys, r.OldKey) && !slices.Contains(keys, r.GroupKey) {
			keys = s.GroupKeys(m.cluster, append(keys, r.GroupKey)...)
		}
	}
	return keys
}

// Leaf returns the log index of the leaf of the roster with this version. Versions begin at 1.
func (m Membership) Leaf(version uint64) uint64 { return m.leaves[version-1] }

// Version returns the version of the roster that is in force when the log has `size` leaves. That is the last roster
// among these leaves, or 0 for the coordinators of the genesis.
func (m Membership) Version(size uint64) uint64 {
	n, _ := slices.BinarySearch(m.leaves, size)
	return uint64(n)
}

// At returns the coordinators that are in office when the log has `size` leaves.
func (m Membership) At(size uint64) []build.Coordinator {
	return m.rosters.At(m.Version(size), m.genesis.Coordinators)
}

// Trust returns the required signers for a checkpoint of `size` leaves: the cluster's key, and a majority of the
// coordinators at that size. It uses the cluster's original key from the genesis.
func (m Membership) Trust(size uint64) tlog.Trust {
	return TrustIn(tlog.Origin(m.cluster), m.genesis.ClusterKey, m.At(size))
}

// TrustIn returns a tlog.Trust that requires the signatures of the log's key and of a majority of members.
func TrustIn(origin string, logKey []byte, members []build.Coordinator) tlog.Trust {
	t := tlog.Trust{Origin: origin, LogKey: logKey, Quorum: tlog.Majority(len(members))}
	for _, c := range members {
		t.Cosigners = append(t.Cosigners, tlog.Cosigner{Name: tlog.CosignerName(origin, c.Name), PKIX: c.Key})
	}
	return t
}

// StatusMembership returns the membership that a served status list claims, and the signers that the list therefore
// needs. Pass the returned Trust to OpenStatus, because only the list's signatures prove the rosters' positions in the
// log.
func StatusMembership(raw []byte, g *raftfsm.Genesis) (Membership, tlog.Trust, error) {
	return Founders(g).OfStatus(raw)
}

// OfStatus returns the history of coordinators that a served status list claims, and the signers that the list
// therefore needs. Unlike StatusMembership, it allows the disaster recoveries that m accepts. m must not yet contain
// any change of the coordinators.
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
