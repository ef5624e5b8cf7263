package farmtasks

import (
	"slices"

	"gavel/raftfsm"
	"gavel/raftfsm/beacon"
	"gavel/raftfsm/build"
)

// Source reads the parts of the applied state that concern one coordinator.
type Source interface {
	// Changed returns a channel that is closed at the next change. Call it before Look, so
	// that no change is missed.
	Changed() <-chan struct{}
	// Look returns the coordinator's current duties. The caller may modify the result.
	Look() Look
	// Build returns a copy of a live or retained build.
	Build(id ID) (*build.Build, bool)
	// Settled returns copies of at most limit settled builds for which known returns false.
	Settled(limit int, known func(id ID, version uint64) bool) []*build.Build
}

// Generation is a key generation that is finished or running.
type Generation struct {
	Ceremony  beacon.Ceremony
	Members   []build.Coordinator // member i+1 of the ceremony is at index i
	Key       raftfsm.KeyDuty
	Justified [][]byte     // canonical beacon.Justifications
	Group     beacon.Group // once Key.Done
}

// Look is a snapshot of the duties that the applied farm state gives one coordinator.
type Look struct {
	FarmMillis int64
	Generation             // for the key in use
	Next       *Generation // for the next key during a handover
	Demands    []raftfsm.Demand
	Acts       []build.Auctioneer
	Openings   []raftfsm.OpeningDuty
	Revoked    []ID // coordinators whose keys were revoked

	// Old lists the earlier groups of signing coordinators whose keys were replaced, but are still needed by running
	// builds. The field Signers says which requested signatures belong to such a group, and the field Lodged says the same
	// for encrypted openings. Anything that those fields omit belongs to the current group.
	Old     []Generation
	Signers map[raftfsm.Demand]beacon.GroupKey
	Lodged  map[ID][]build.Coordinator // by build: to whom its openings are sealed
	Endorse [][]byte                   // the SigningBytes of rosters that wait for this coordinator's signature
}

// generations returns the present group, the next and the old ones.
func (l *Look) generations() []*Generation {
	out := []*Generation{&l.Generation}
	if l.Next != nil {
		out = append(out, l.Next)
	}
	for i := range l.Old {
		out = append(out, &l.Old[i])
	}
	return out
}

// signer returns the group of coordinators that must make the requested signature d. That is the current group, unless
// d belongs to a replaced group that a running build still needs.
func (l *Look) signer(d raftfsm.Demand) *Generation {
	for i := range l.Old {
		if l.Old[i].Group.Key == l.Signers[d] {
			return &l.Old[i]
		}
	}
	return &l.Generation
}

// NewSource reads the state machine on behalf of coordinator self.
func NewSource(fsm *raftfsm.FSM, self ID) Source { return source{fsm, self} }

type source struct {
	fsm  *raftfsm.FSM
	self ID
}

func (s source) Changed() <-chan struct{} { return s.fsm.Changed() }

// Look implements Source. It copies the state's lists but shares their elements, because the state never changes those
// in place.
func (s source) Look() (look Look) {
	s.fsm.Read(func(st *raftfsm.State) {
		look = Look{
			FarmMillis: st.Now(), Generation: generation(st.Ceremony(), st.Coordinators(), st.KeyDuty(s.self), st.Keys()), Demands: st.Demands(),
			Acts: st.AuctioneerDuties(s.self), Openings: st.Openings(),
		}
		if next := st.NextKeys(); next != nil {
			g := generation(st.NextCeremony(), st.NextCoordinators(), st.NextKeyDuty(s.self), next)
			look.Next = &g
		}
		for _, m := range st.Members() {
			if st.KeyRevoked(m.ID) {
				look.Revoked = append(look.Revoked, m.ID)
			}
		}
		if msg := st.EndorsementDuty(s.self); msg != nil {
			look.Endorse = [][]byte{msg}
		}
		look.readOld(st)
	})
	return look
}

// readOld fills in l.Old with the earlier groups of signing coordinators, whose keys were replaced but are still needed
// by builds. If there are any, it also records which group is responsible for each requested signature (l.Signers) and
// for each build's encrypted openings (l.Lodged).
func (l *Look) readOld(st *raftfsm.State) {
	for _, o := range st.ServingGroups() {
		made := raftfsm.KeyDuty{Deals: o.Keys.Deals, Qualified: o.Keys.Qualified, Done: true}
		l.Old = append(l.Old, generation(o.Ceremony, o.Members, made, o.Keys))
	}
	if len(l.Old) == 0 {
		return
	}
	l.Signers, l.Lodged = map[raftfsm.Demand]beacon.GroupKey{}, map[ID][]build.Coordinator{}
	for _, d := range l.Demands {
		l.Signers[d] = st.SignerOf(d)
	}
	for _, o := range l.Openings {
		_, l.Lodged[o.Build] = st.RosterOf(o.Build)
	}
}

// generation returns a Generation with copies of the given data about a key generation, so that the result can be used
// after the farm state is unlocked.
func generation(c beacon.Ceremony, members []build.Coordinator, duty raftfsm.KeyDuty, k *raftfsm.KeyGeneration) Generation {
	g := Generation{Ceremony: c, Members: members, Key: duty, Justified: slices.Clone(k.Justified), Group: k.Group}
	g.Key.Deals, g.Key.Qualified = slices.Clone(duty.Deals), slices.Clone(duty.Qualified)
	g.Group.Shares = slices.Clone(k.Group.Shares)
	return g
}

func (s source) Build(id ID) (out *build.Build, ok bool) {
	s.fsm.Read(func(st *raftfsm.State) {
		var b *build.Build
		if b, ok = st.Build(id); ok {
			out = b.Clone()
		}
	})
	return out, ok
}

func (s source) Settled(limit int, known func(id ID, version uint64) bool) (out []*build.Build) {
	s.fsm.Read(func(st *raftfsm.State) {
		builds := st.Builds()
		for i := len(builds) - 1; i >= 0 && len(out) < limit; i-- { // the oldest first, because they leave the state first
			if b := builds[i]; b.State == build.Settled && !known(b.ID, b.Version) {
				out = append(out, b.Clone())
			}
		}
	})
	return out
}
