package audittest

import (
	"fmt"
	"slices"

	"gavel/raftfsm"
	"gavel/raftfsm/beacon"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// NewChanging returns a small world whose members change four times. One coordinator founds it, two
// join, the founder is removed, and a fourth joins under the founder's name. During each change a build
// runs, and another waits for its certificate, which it gets after a later build has one. After the
// last change the old group is lost.
func NewChanging() (*World, error) {
	w, err := begin(Options{Seed: 18}, 1)
	if err != nil {
		return nil, err
	}
	w.register()
	w.switchRules()
	founder := w.Coordinators[0]
	heir := newParty("heir")
	heir.Name = founder.Name
	changes := []func() error{
		func() error { return w.join(newParty("coordinator-2")) },
		func() error { return w.join(newParty("coordinator-3")) },
		func() error { return w.do(w.Admin, build.TypeRemove, &build.Remove{Member: founder.ID}) },
		func() error { return w.join(heir) },
	}
	for i, change := range changes {
		if err := w.changeAmidBuilds(change, i == len(changes)-1); err != nil {
			return nil, fmt.Errorf("change %d of a world's members: %w", i+1, err)
		}
	}
	return w, nil
}

// Members returns the coordinators of a roster, sorted by id.
func (w *World) Members(version uint64) (out []*Party) {
	for _, m := range w.state().Rosters().At(version, w.Genesis.Coordinators) {
		out = append(out, w.byID[m.ID])
	}
	return out
}

// changeAmidBuilds makes one change of members, with three builds around it.
func (w *World) changeAmidBuilds(change func() error, lost bool) error {
	s, old := w.state(), w.GroupKey()
	idle := func() bool { return len(s.Live()) == 0 }
	w.withholds = func(d raftfsm.Demand) bool { return d.Purpose == build.PurposeCertificate && s.SignerOf(d) == old }
	if err := w.buildUntil(idle); err != nil {
		return err
	}
	if err := w.buildUntil(func() bool { return s.Live()[0].State == build.Bidding }); err != nil {
		return err
	}
	if err := change(); err != nil {
		return err
	}
	if err := w.handOver(); err != nil {
		return err
	}
	if err := w.buildUntil(idle); err != nil {
		return err
	}
	w.tick(w.Genesis.Params.EpochMillis)
	w.send(w.coordinators()...)
	step := w.Genesis.Params.EpochMillis
	if !lost {
		w.withholds = nil
	}
	err := w.playUntil(5*step, func() bool { return len(s.Demands()) == 0 })
	w.tick(step)
	w.tick(step)
	return err
}

// buildUntil submits a plain build of the spot pool, and plays all participants until done.
func (w *World) buildUntil(done func() bool) error {
	order := 4*(len(kinds)+len(w.orders)) + 2 // see placeOf
	if !w.submit(order) {
		return fmt.Errorf("too few workers for build %d", order)
	}
	return w.playUntil(stepMillis, done)
}

func (w *World) playUntil(step int64, done func() bool) error {
	const rounds = 500
	for range rounds {
		if done() {
			return nil
		}
		if commands := append(w.coordinators(), w.working()...); len(commands) > 0 {
			w.send(commands...)
		}
		w.count()
		w.tick(step)
	}
	return fmt.Errorf("the world is stuck after %d rounds", rounds)
}

// do applies a command that must not be refused.
func (w *World) do(by *Party, t build.Type, payload wire.Record) error {
	if out := w.send(w.command(by, t, payload))[0]; out.Code != build.Done {
		return fmt.Errorf("%v by %s: %s", t, by.Name, out.Detail)
	}
	return nil
}

// join makes a party a candidate that is ready.
func (w *World) join(p *Party) error {
	key, public, err := sealKey(p)
	if err != nil {
		return err
	}
	w.seals[p.ID], w.byID[p.ID], w.Coordinators = key, p, append(w.Coordinators, p)
	once := newParty(fmt.Sprintf("invitation %x", p.ID))
	v := build.JoinInvitation{Cluster: w.Cluster, Key: once.PKIX, Role: escrow.Coordinator, ExpiresWallMillis: w.clock + 60_000}
	v.Signature = w.Admin.sign(v.SigningBytes())
	host := fmt.Sprintf("%x.example", p.ID[:4])
	err = w.do(p, build.TypeJoin, &build.Join{
		Key: p.PKIX, SealKey: public, Name: p.Name, Addresses: build.Addresses{API: host + ":7300", Raft: host + ":7400"},
		Invitation: build.InvitationProof{Invitation: v, Acceptance: once.sign(v.AcceptanceBytes(p.ID))},
	})
	if err != nil {
		return err
	}
	return w.do(p, build.TypeReady, &build.Ready{})
}

// handOver completes the handover to the next roster.
func (w *World) handOver() error {
	s := w.state()
	version := s.RosterVersion()
	share, err := w.ceremony(s.NextKeys)
	if err != nil {
		return err
	}
	for _, p := range w.Members(version) {
		if msg := s.EndorsementDuty(p.ID); msg != nil {
			if err := w.do(p, build.TypeEndorse, &build.Endorse{Signature: p.sign(msg)}); err != nil {
				return err
			}
		}
	}
	w.send(w.coordinators()...)
	w.group = share
	if s.RosterVersion() != version+1 {
		return fmt.Errorf("roster %d did not come into force", version+1)
	}
	return nil
}

// lodgement returns the same bytes for each coordinator of a build.
func (w *World) lodgement(of raftfsm.ID, sealed []byte) []byte {
	_, members := w.state().RosterOf(of)
	return wire.Encode(&build.Lodgement{Sealed: slices.Repeat([][]byte{sealed}, len(members))})
}

// majority returns the first members of the present roster who are one.
func (w *World) majority() []*Party {
	all := w.Members(w.state().RosterVersion())
	return all[:beacon.Threshold(len(all))]
}

// cosigners returns who signs for a log of size leaves.
func (s *Served) cosigners(size uint64) []*Party {
	if s.Cosigners != nil {
		return s.Cosigners
	}
	version := uint64(0)
	for _, item := range s.Of[:min(size, uint64(len(s.Of)))] {
		if item < len(s.Items) && s.Items[item].Roster != nil {
			version++
		}
	}
	return s.World.Members(version)
}

// Status returns the signed status list of the first size leaves.
func (s *Served) Status(size uint64, root [32]byte) ([]byte, error) {
	part := *s
	part.Leaves = s.Leaves[:size]
	return part.status(size, root)
}

// Forge returns a copy in which one party is the only member of the last roster, has signed that roster
// itself, and signs the log.
func (s *Served) Forge(by *Party) (*Served, error) {
	c := s.Copy()
	for i, item := range slices.Backward(c.Items) {
		if item.Roster == nil {
			continue
		}
		forged := *item.Roster
		r := &forged.Roster
		r.Members = []build.Coordinator{{ID: by.ID, Name: by.Name, Key: by.PKIX, SealKey: r.Members[0].SealKey}}
		r.Addresses = r.Addresses[:1]
		r.Endorsements = []build.Vouch{{Coordinator: by.ID, Signature: by.sign(r.SigningBytes(s.World.Cluster))}}
		c.Items[i].Roster, c.Cosigners = &forged, []*Party{by}
		break
	}
	return c, c.Derive()
}
