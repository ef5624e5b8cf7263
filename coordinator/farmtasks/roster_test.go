package farmtasks

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"gavel/internal/testkit/fsmtest"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
	"gavel/verify/transcript"
)

func (b *bench) check(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

// join starts a new coordinator from a snapshot, and lets it become a member.
func (b *bench) join() *member {
	b.t.Helper()
	m := b.newMember(len(b.members))
	m.fsm = b.driver.AddReplica()
	m.start()
	b.mu.Lock()
	b.members = append(b.members, m)
	b.mu.Unlock()
	once := fsmtest.Key(fmt.Sprint("invitation-", m.index))
	public := m.seal.Public()
	p := build.InvitationProof{Invitation: build.JoinInvitation{Cluster: b.driver.Genesis.Digest(), Key: once.PublicPKIX(), Role: escrow.Coordinator, ExpiresWallMillis: 1000}}
	p.Invitation.Signature, _ = fsmtest.Admin.Sign(p.Invitation.SigningBytes())
	p.Acceptance, _ = once.Sign(p.Invitation.AcceptanceBytes(m.ID()))
	b.driver.Do(m.Key, build.TypeJoin, &build.Join{Key: m.PublicPKIX(), SealKey: public[:], Name: fmt.Sprint("c", m.index+1), Invitation: p})
	b.check(m.duties.Announce(context.Background(), build.Addresses{API: "host:7300"}))
	pass(5 * time.Second)
	return m
}

// A cluster grows from one to three, loses a member and its founder, and grows again. A build
// begins under each roster, and all end after the last change and a restart of every node. Keys,
// sealed openings and signatures are real, and the second implementation checks them.
func TestBuildsOutlastTheirRosters(t *testing.T) {
	b := newBench(t, 1, 6)
	synctest.Test(t, func(t *testing.T) {
		defer b.start()()
		pass(time.Second)
		founder := b.members[0]
		known, _ := founder.Sign(build.RulesBytes(b.driver.Genesis.Digest(), build.RulesOperated))
		b.driver.Do(fsmtest.Admin, build.TypeRules, &build.SetRules{Rules: build.RulesOperated, Known: []build.Vouch{{Coordinator: founder.ID(), Signature: known}}})
		b.register()
		var builds []ID
		begin := func() {
			pass(5 * time.Second)
			builds = append(builds, b.submit(1))
			pass(5 * time.Second)
		}
		begin()
		second := b.join()
		begin()
		lost := b.join()
		begin()
		lost.stop()
		b.mu.Lock()
		b.silent[lost.index] = true
		b.mu.Unlock()
		b.driver.Do(fsmtest.Admin, build.TypeRemove, &build.Remove{Member: lost.ID()})
		begin()
		b.driver.Do(fsmtest.Admin, build.TypeRemove, &build.Remove{Member: founder.ID()})
		begin()
		last := b.join()
		begin()
		for _, m := range []*member{founder, second, last} {
			m.stop()
			m.start()
		}
		for _, id := range builds {
			for range 2 { // the builder, then the validator
				b.work(id, nil)
				pass(5 * time.Second)
			}
			assignment := b.build(id).Builder().Lease(id)
			b.store.put(assignment)
			b.check(last.duties.CollectStored(t.Context(), id, assignment))
		}
		pass(5 * time.Second)
		b.read(func(s *raftfsm.State) {
			if len(s.Members()) != 2 || len(s.ServingGroups()) != 0 || len(second.duties.keys.held) != 1 {
				t.Errorf("%d members, %d old groups and %d shares are left; refused: %v", len(s.Members()), len(s.ServingGroups()), len(second.duties.keys.held), b.refused)
			}
		})
		if got := b.audit(builds); fmt.Sprint(got) != "[1 2 3 2 1 2]" {
			t.Errorf("the builds had %v coordinators", got)
		}
	})
}

// audit replays the log and checks the chain of rosters. It judges build i with the key of roster i
// alone, and returns how many coordinators each build had.
func (b *bench) audit(builds []ID) (sizes []int) {
	replay, err := raftfsm.NewReplay(b.driver.Genesis)
	b.check(err)
	transcripts, certified := map[ID][]byte{}, map[ID]*raftfsm.CertifiedItem{}
	var chain build.Rosters
	for i, entry := range b.driver.Entries() {
		applied := replay.Apply(uint64(i+1), entry)
		for _, of := range applied.Transcripts {
			transcripts[of.Build] = of.Bytes
		}
		for _, left := range applied.Items {
			var item raftfsm.Item
			b.check(wire.Decode(wire.Encode(&left), &item))
			if item.Roster != nil {
				chain = append(chain, item.Roster.Roster)
			} else if item.Certified != nil {
				certified[item.Certified.Build] = item.Certified
			}
		}
	}
	g := b.driver.Genesis
	b.check(chain.Check(g.Digest(), g.Coordinators))
	for i, id := range builds {
		key := chain[0].OldKey
		if i > 0 {
			key = chain[i-1].GroupKey
		}
		founding := &transcript.Founding{Simulated: true, Params: g.Params, Coordinators: g.Coordinators, Rosters: chain}
		report, err := transcript.Judge(transcripts[id], certified[id].Transcript, certified[id].Certificate, transcript.Trust{GroupKeys: [][96]byte{key}, Founding: founding})
		b.check(err)
		if len(report.Deviations) > 0 || report.Facts.Verdict != build.Agreed {
			b.t.Errorf("build %d is %v: %v", i, report.Facts.Verdict, report.Deviations)
		}
		sizes = append(sizes, len(report.Transcript.Coordinators))
	}
	return sizes
}
