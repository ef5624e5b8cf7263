package logpublisher

import (
	"bytes"
	"errors"
	"io/fs"
	"slices"
	"testing"

	"gavel/internal/testkit/audittest"
	"gavel/internal/testkit/longtest"
	"gavel/raftfsm"
	"gavel/raftfsm/wire"
	"gavel/verify/audit"
	"gavel/verify/logleaves"
	"gavel/verify/tlog"
)

// Each newcomer gets a snapshot in the middle of an epoch. In the end the
// last one has the whole log, although the founder left before it came.
func TestTheLogOutlivesItsFounder(t *testing.T) {
	longtest.Slow(t)
	w, err := audittest.NewChanging()
	check(t, err)
	f := newFarmOf(t, w)
	nodes := []*node{f.start(0, t.TempDir())}
	for i := range w.Entries {
		for _, n := range nodes {
			n.apply(w, i, i+1)
		}
		var members []raftfsm.Member
		nodes[len(nodes)-1].fsm.Read(func(s *raftfsm.State) { members = s.Members() })
		at := slices.IndexFunc(members, func(m raftfsm.Member) bool { return m.Standing == raftfsm.StandingCandidate })
		if at < 0 {
			continue
		}
		for _, n := range nodes[len(nodes)/3:] {
			eventually(t, "a member has the whole log", func() bool { return n.CaughtUp() == nil })
		}
		if len(nodes) == 3 {
			nodes[0].stop()
			nodes = nodes[1:]
		}
		_, snapshot := nodes[0].fsm.Snapshot()
		n := f.start(slices.IndexFunc(w.Coordinators, func(p *audittest.Party) bool { return p.ID == members[at].ID }), t.TempDir())
		if n.CaughtUp() == nil {
			t.Fatal("a node with an empty state has caught up")
		}
		check(t, n.fsm.Restore(bytes.NewReader(snapshot)))
		var want uint64
		n.fsm.Read(func(s *raftfsm.State) { want = s.Evidence().Items })
		eventually(t, "the candidate has all items", func() bool {
			if n.CaughtUp() == nil {
				t.Fatal("a node without the beginning of the open epoch has caught up")
			}
			return n.outbox.position().Logged == want
		})
		nodes = append(nodes, n)
	}
	last := nodes[2]
	shown := f.complete(last)
	status, err := last.ReadFile(logleaves.StatusPath, logleaves.MaxStatusBytes)
	check(t, err)
	if m, _, err := logleaves.StatusMembership(status, w.Genesis); err != nil || m.Version(shown.Size) != 4 {
		t.Errorf("the status list beside the checkpoint shows roster %d: %v", m.Version(shown.Size), err)
	}
	eventually(t, "every epoch is shown", func() bool {
		e, err := last.outbox.nextEpoch()
		return err == nil && e == nil
	})
	check(t, last.CaughtUp())
	r, err := audit.Run(t.Context(), tlog.DirSource(LogDir(last.config.Dir)), audit.Options{Cluster: &w.Cluster})
	check(t, err)
	if !r.Clean() || r.Rosters != 4 || r.Unpublished != 0 || r.Builds != 12 {
		t.Error(r)
	}

	served := &audittest.Served{World: w, Genesis: w.Genesis, Cosigners: w.Members(0)}
	note, err := served.Checkpoint(1, shown.Root)
	check(t, err)
	if _, err := last.verifyPeerCheckpoint(note); !errors.Is(err, tlog.ErrSignature) {
		t.Errorf("a peer's log that the founder alone has signed: %v", err)
	}
}

// A node that got a snapshot does not wait until a build has no secrets any more, and keeps them.
func TestHeldEpochsAreTakenOverAndStaySecret(t *testing.T) {
	longtest.Slow(t)
	f := newFarm(t)
	w := f.world
	a, b := f.start(0, t.TempDir()), f.start(1, t.TempDir())
	var held *raftfsm.EpochItem
	end := 0
	for ; held == nil; end++ {
		for _, item := range w.Applied[end].Items {
			if item.Epoch != nil && len(item.Epoch.Secrets) > 0 {
				held = item.Epoch
			}
		}
	}
	b.apply(w, 0, end)
	for applied, back := 0, end-1; back <= end; applied, back = back, back+1 { // within the epoch, and after it
		a.apply(w, applied, back)
		_, snapshot := a.fsm.Snapshot()
		late := f.start(2, t.TempDir())
		check(t, late.fsm.Restore(bytes.NewReader(snapshot)))
		late.apply(w, back, end)
		eventually(t, "it has caught up", func() bool { return late.CaughtUp() == nil })
		_, err := late.ReadFile(heldPath(held.Number), logleaves.MaxEpochBytes)
		check(t, errors.Join(err, late.publishReadyEpochs(t.Context())))
		for _, path := range []string{heldPath(held.Number), logleaves.EpochPath(held.Number)} {
			if _, err := tlog.ReadPublished(late.ReadFile, path); !errors.Is(err, fs.ErrNotExist) {
				t.Errorf("anybody asks for %s: %v", path, err)
			}
		}
		late.stop()
	}
}

func FuzzHeldEpoch(f *testing.F) {
	h := &heldEpoch{Item: raftfsm.EpochItem{Number: 1, First: 3, Last: 3, Entries: 1}, Entries: logleaves.EpochEntries{{Index: 3}}}
	h.Item.Chain = raftfsm.Chain(ID{}, 3, wire.Encode(&h.Entries[0]))
	leaf, _ := logleaves.EpochLeaf(&h.Item)
	f.Add(wire.Encode(h))
	f.Add(wire.Encode(&heldEpoch{Item: h.Item, Entries: logleaves.EpochEntries{{Index: 3, Data: []byte{1}}}}))
	f.Add(wire.Encode(&heldEpoch{}))
	f.Fuzz(func(t *testing.T, raw []byte) {
		if got, err := readHeld(raw, leaf); err == nil && !bytes.Equal(wire.Encode(&got.Entries), wire.Encode(&h.Entries)) {
			t.Errorf("other entries were accepted: %v", got.Entries)
		}
	})
}
