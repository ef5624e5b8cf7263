package scenarios

import (
	"crypto/ecdh"
	"crypto/ed25519"
	"crypto/hpke"
	"errors"
	"testing"

	"gavel/raftfsm/beacon"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// recovery is the command that leaves one coordinator. change may alter it before the key signs.
func (f *farm) recovery(member build.Coordinator, by []byte, change func(*build.Recover)) build.Command {
	var m build.Recover
	var c beacon.Ceremony
	m.Roster, c = f.state().NextRecovery()
	dealing, err := beacon.NewDealing(seeded{f.rng}, c, 1)
	check(f.t, err)
	to, err := hpke.DHKEM(ecdh.X25519()).NewPublicKey(member.SealKey)
	check(f.t, err)
	deal, err := dealing.Deal([]hpke.PublicKey{to})
	check(f.t, err)
	group, err := beacon.Assemble(c, []*beacon.Deal{deal})
	check(f.t, err)
	r := &m.Roster
	m.Deal, r.GroupKey, r.Members, r.Addresses, r.Recovery.AdminKey = wire.Encode(deal), group.Key, []build.Coordinator{member}, []build.Addresses{{}}, by
	if change != nil {
		change(&m)
	}
	private, _ := privates.Load(string(by))
	r.Endorsements = []build.Vouch{{Coordinator: build.AccountID(by), Signature: ed25519.Sign(private.(ed25519.PrivateKey), r.SigningBytes(f.state().Cluster()))}}
	return build.Command{Version: build.Version, Type: build.TypeRecover, Payload: wire.Encode(&m)}
}

func TestRecoveryNeedsTheAdminAndThisState(t *testing.T) {
	f, _ := changing(t)
	survivor := f.genesis.Coordinators[2]
	f.refused(build.CodeNotAllowed, f.recovery(survivor, survivor.Key, nil))
	f.refused(build.CodeBadSignature, f.recovery(survivor, survivor.Key, func(m *build.Recover) { m.Roster.Recovery.AdminKey = f.admin }))
	for code, changes := range map[build.Code][]func(*build.Recover){
		build.CodeStale: {
			func(m *build.Recover) { m.Roster.Version++ },
			func(m *build.Recover) { m.Roster.OldKey[5]++ },
			func(m *build.Recover) { m.Roster.Recovery.State[0]++ },
			func(m *build.Recover) { m.Roster.Recovery.Entry++ },
			func(m *build.Recover) { m.Roster.Recovery.Builds++ },
			func(m *build.Recover) { m.Roster.Recovery.KeptMillis++ },
			func(m *build.Recover) { m.Roster.Recovery.Earlier[0]++ },
		},
		build.CodeMalformed: {func(m *build.Recover) { m.Roster.GroupKey = m.Roster.OldKey }, func(m *build.Recover) { m.Deal = nil }},
		build.CodeExists:    {func(m *build.Recover) { m.Roster.Members[0].Name = "another" }},
		build.CodeNotAllowed: {func(m *build.Recover) {
			m.Roster.Members[0].Key, m.Roster.Members[0].ID = f.requesters[0], build.AccountID(f.requesters[0])
		}},
	} {
		for _, change := range changes {
			f.refused(code, f.recovery(survivor, f.admin, change))
		}
	}
	once := f.recovery(survivor, f.admin, nil)
	id := f.must(once)
	f.refused(build.CodeStale, once)

	cluster, founders, chain := f.state().Cluster(), f.genesis.Coordinators, f.state().Rosters()
	if err := chain.Check(cluster, founders); !errors.As(err, new(*build.UnacceptedError)) {
		t.Errorf("without its id: %v", err)
	}
	check(t, chain.CheckAccepting(0, cluster, founders, id))
	newest := f.must(f.recovery(survivor, f.admin, nil))
	check(t, f.state().Rosters().CheckAccepting(0, cluster, founders, newest))
	if f.state().Rosters().CheckAccepting(0, cluster, founders, id) == nil {
		t.Error("the id of a recovery accepts a later one")
	}
}

// The coordinator that goes on has a new key, as after a restore, and a change of members was under way.
func TestRecoveryEndsRunningBuildsAtNobodysCost(t *testing.T) {
	f, r := changing(t)
	judged := f.submit(0, f.terms(build.LaneSpot))
	f.auctioned(judged, prices(8)...)
	f.run(judged, honest)
	f.duties()
	before := f.balance(build.AccountID(f.requesters[1]))
	running := f.submit(1, f.terms(build.LaneSpot))
	f.auctioned(running, prices(8)...)
	builder := f.build(running).Builder().Worker
	candidate := f.must(f.joining(1, "candidate"))
	f.must(f.readiness(1))

	var joins build.Join
	check(t, wire.Decode(f.joining(2, f.genesis.Coordinators[0].Name).Payload, &joins))
	restored := build.Coordinator{ID: build.AccountID(joins.Key), Name: joins.Name, Operator: joins.Name, Key: joins.Key, SealKey: joins.SealKey}
	old := f.state().Keys().Group.Key
	f.must(f.recovery(restored, f.admin, nil))
	f.restored()
	if s := f.state(); len(s.Members()) != 1 || s.Keys().Group.Key == old || s.NextKeys() != nil || len(s.ServingGroups()) > 0 {
		t.Fatalf("the members are %v, and %d old groups serve", s.Members(), len(s.ServingGroups()))
	}
	f.stands(candidate, 0)
	f.refused(build.CodeNotAllowed, f.command(f.genesis.Coordinators[1].Key, build.TypeReady, &build.Ready{}))
	for _, w := range f.state().Workers() {
		if !w.Absent {
			t.Errorf("%s gets work before it has accepted the recovery", w.Name)
		}
	}
	f.deliver(judged)
	f.duties()
	if b := &r.transcript(t, judged).Build; !b.Delivers {
		t.Errorf("the build with a verdict is %v (%s)", b.Verdict, b.Reason)
	}
	if b := &r.transcript(t, running).Build; !b.Stranded() || f.left(1, before) != 0 {
		t.Errorf("%v (%s) for %v credits", b.Verdict, b.Reason, f.left(1, before))
	}
	if a, _ := f.state().Ledger().Account(builder); a.Held != 0 {
		t.Errorf("the builder has %+v", a)
	}
	f.add(3, "later")
	f.restored()
}

// The bank has paid a worker in the lost history. If its credits went to the payee first, they would leave twice.
func TestNoRecordIsClosedBeforeTheBooksAreReconciled(t *testing.T) {
	f := banked(t, 1)
	w := f.comes(0, f.reusable(0, 1, 0))
	id, payee := build.AccountID(f.workers[w]), build.AccountID(f.requesters[1])
	f.must(f.deposit("earned", f.workers[w], 50))
	had := f.balance(payee)
	recovery := f.must(f.recovery(f.genesis.Coordinators[0], f.admin, nil))
	f.drops(w)
	f.passes(forgetMillis + 2*closeMillis)
	f.must(f.command(treasurerKey, build.TypeReconcile, &build.Reconcile{Recovery: recovery, Paid: []build.LostPayout{{Account: id, Number: 1, Amount: 30}}, Done: true}))
	f.passes(closeMillis)
	if _, known := f.state().Worker(id); known || f.balance(payee)-had != 20 {
		t.Errorf("the record stays: %v; the payee has got %d, want 20", known, f.balance(payee)-had)
	}
	f.restored()
}
