package scenarios

import (
	"fmt"
	"strings"
	"testing"

	. "gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
	"gavel/verify/transcript"
)

// Of three coordinators one dies and is replaced under its name. No farm time passes, a running
// build ends with the first roster, and one that begins meanwhile with the second.
func TestDeadMemberIsReplaced(t *testing.T) {
	f, r := changing(t)
	lost, first := f.genesis.Coordinators[0], f.state().Keys().Group.Key
	long := f.submit(0, f.terms(build.LaneSpot))
	f.auctioned(long, prices(8)...)
	f.dead[lost.ID] = true
	f.refused(build.CodeExists, f.joining(0, lost.Name))
	f.must(f.removal(lost.ID))
	f.refused(build.CodeBusy, f.joining(0, lost.Name))
	for f.state().MembersChanging() {
		f.must(f.coordinatorCommands()[0])
		f.restored()
	}
	f.stands(lost.ID, StandingLeaving)
	between := f.submit(0, f.terms(build.LaneSpot))
	f.auctioned(between, 0, credit, 2*credit)
	heir := f.add(0, lost.Name)
	if f.state().Name(heir) != lost.Name || f.state().Name(lost.ID) == lost.Name {
		t.Errorf("the accounts are called %s and %s", f.state().Name(heir), f.state().Name(lost.ID))
	}
	for w := range 2 {
		if l := f.state().Assignments(build.AccountID(f.workers[w])).Leases; len(l) != 1 || l[0].Roster != uint64(w) {
			t.Errorf("worker %d has the leases %+v", w, l)
		}
	}
	f.restored()
	f.work([]ID{long, between})
	f.duties()
	if got := r.transcript(t, long); got.GroupKey != first || build.MemberIndex(got.Coordinators, lost.ID) < 0 || got.Build.Verdict != build.Agreed {
		t.Errorf("the long build is %v under key %x", got.Build.Verdict, got.GroupKey[:4])
	}
	if got := r.transcript(t, between); got.GroupKey != f.state().Rosters()[0].GroupKey || len(got.Coordinators) != 2 {
		t.Errorf("the second build had %d coordinators", len(got.Coordinators))
	}
	f.stands(lost.ID, 0)
	f.refused(build.CodeNotAllowed, f.command(lost.Key, build.TypeReady, &build.Ready{}))
	if b := f.contest(f.requesters[1], r.challengeOf(r.find(long)), honest); b.Verdict != build.Upheld {
		t.Errorf("a challenge of the first roster's result: %v", b.Verdict)
	}
	f.restored()
}

// Two of three are removed and switched off while builds run. The build with a verdict is delivered
// and can be challenged. The other ends at nobody's cost. New builds do not wait for either.
func TestLostGroup(t *testing.T) {
	f, r := changing(t)
	judged := f.submit(0, f.terms(build.LaneSpot))
	f.auctioned(judged, prices(8)...)
	f.run(judged, honest)
	before := f.balance(build.AccountID(f.requesters[1]))
	stuck := f.submit(1, f.terms(build.LaneSpot))
	f.auctioned(stuck, prices(8)...)
	gone := f.genesis.Coordinators[:2]
	f.send(f.removal(gone[0].ID), f.removal(gone[1].ID))
	f.duties()
	f.dead[gone[0].ID], f.dead[gone[1].ID] = true, true
	f.deliver(judged)
	f.run(stuck, honest)
	seats := Demand{Purpose: build.PurposeSeats, Build: stuck}
	f.refused(build.CodeBadBeacon, f.command(nil, build.TypeBeacon, &build.Beacon{
		Purpose: seats.Purpose, Build: stuck, Signature: f.groupSign(f.state().Keys().Group.Key, seats.Message(f.state().Cluster())),
	}))
	fresh := f.submit(0, f.terms(build.LaneSpot))
	f.auctioned(fresh, prices(8)...)
	f.work([]ID{fresh})
	f.duties()
	if r.find(fresh) == nil || r.find(judged) != nil || f.build(stuck).State != build.Committed {
		t.Fatalf("certified: the new build %v, the old one %v; the third is %v", r.find(fresh), r.find(judged), f.build(stuck).State)
	}
	f.restored()
	builder := f.build(stuck).Builder().Worker
	had := f.balance(builder)
	f.tick(lostMillis)
	f.restored()
	f.duties()
	if b := &r.transcript(t, stuck).Build; !b.Stranded() || b.Verdict != build.Failed || f.left(1, before) != 0 {
		t.Errorf("%v (%s) for %v credits", b.Verdict, b.Reason, f.left(1, before))
	}
	if a, _ := f.state().Ledger().Account(builder); a.Held != 0 || f.balance(builder) != had {
		t.Errorf("the builder had %v and has %+v", had, a)
	}
	f.stands(gone[0].ID, 0)
	f.judgeFinds(r, stuck, map[string]func(*build.Transcript){
		"Coordinators": func(t *build.Transcript) { t.Coordinators = f.genesis.Coordinators },
		"Amount":       func(t *build.Transcript) { t.Build.Transfers[1].Amount-- },
		"Slashed":      func(t *build.Transcript) { t.Build.Attempts[0].Slashed = true },
	})
	f.judgeFinds(r, fresh, map[string]func(*build.Transcript){"Verdict": func(t *build.Transcript) { t.Build.Reason = build.ReasonStranded }})
	challenge := r.challengeOf(r.find(judged))
	forged := *challenge
	forged.Certificate.Signature[40]++
	f.refused(build.CodeBadBeacon, f.command(f.requesters[1], build.TypeChallenge, &forged))
	if b := f.contest(f.requesters[1], challenge, honest); b.Verdict != build.Upheld {
		t.Errorf("a challenge of a result that a later key certified: %v", b.Verdict)
	}
}

// A change that would leave the cluster without a living majority does not take place.
func TestChangesThatFail(t *testing.T) {
	f, _ := changing(t)
	a, b := f.genesis.Coordinators[0].ID, f.genesis.Coordinators[1].ID
	f.dead[a] = true
	f.must(f.removal(b)) // the wrong one
	f.duties()
	f.tick(stageMillis)
	f.stands(b, StandingMember)
	if _, note := f.state().HandoverUnderWay(); !strings.Contains(note, "the members stay") {
		t.Errorf("the note is %q", note)
	}

	silent := f.must(f.joining(0, "silent"))
	f.must(f.readiness(0))
	f.dead[silent] = true
	f.must(f.removal(a)) // starts the key generation again, without it
	f.duties()
	f.tick(stageMillis)
	f.duties()
	f.stands(silent, StandingCandidate)
	f.stands(a, 0)
	f.must(f.removal(silent))
	f.stands(silent, 0)
	f.refused(build.CodeExists, f.joining(0, "silent"))

	giveUp := func() build.Command { return f.command(f.admin, build.TypeHandover, &build.Handover{GiveUp: true}) }
	removal := f.removal(b)
	f.must(removal)
	f.must(giveUp())
	f.must(removal) // a copy from the log
	f.stands(b, StandingMember)

	f.must(f.removal(b))
	f.must(f.dealing(0))
	f.must(f.answer(0))
	f.refused(build.CodeWrongState, giveUp())
	f.refused(build.CodeNoMatch, f.command(f.genesis.Coordinators[1].Key, build.TypeEndorse, &build.Endorse{}))
	if d := f.state().Demands(); len(d) != 0 {
		t.Errorf("before the roster is endorsed the state asks for %v", d)
	}
	f.refused(build.CodeQuorum, f.removal(f.genesis.Coordinators[2].ID))
	f.restored()
}

func TestWhoMayChangeMembers(t *testing.T) {
	f, _ := changing(t)
	member := f.genesis.Coordinators[0]
	f.refused(build.CodeNotAllowed, f.command(member.Key, build.TypeRemove, &build.Remove{Member: member.ID}))
	f.refused(build.CodeUnknownAccount, f.removal(build.AccountID(f.workers[0])))
	f.refused(build.CodeNotAllowed, f.command(f.workers[0], build.TypeReady, &build.Ready{}))
	f.refused(build.CodeMalformed, f.command(member.Key, build.TypeReady, &build.Ready{Addresses: build.Addresses{API: "a\x1b:1"}}))
	f.refused(build.CodeExists, f.joining(0, "worker-1"))
	uninvited := key("newcomer", 0)
	f.refused(build.CodeNotAllowed, f.command(uninvited, build.TypeJoin, &build.Join{Key: uninvited, SealKey: member.SealKey, Name: "new"}))
	for n := range MaxCoordinators - 3 {
		f.must(f.joining(n, fmt.Sprint("new-", n)))
	}
	candidate := f.must(f.joining(0, "new-0"))
	f.refused(build.CodeRefused, f.joining(9, "tenth"))
	if a, _ := f.state().Account(candidate); a.Role != escrow.Coordinator || f.state().ShareIndex(candidate) != 0 || f.state().Threshold() != 2 {
		t.Errorf("a candidate counts, or is %v", a.Role)
	}
	for _, kind := range []build.Type{build.TypeDeal, build.TypeEndorse} {
		f.refused(build.CodeNotAllowed, f.command(key("newcomer", 0), kind, &build.Endorse{}))
	}
	f.must(f.command(f.admin, build.TypeRevoke, &build.Revoke{Account: member.ID, Key: member.ID}))
	f.refused(build.CodeQuorum, f.removal(f.genesis.Coordinators[1].ID))
	f.must(f.removal(member.ID))
	f.restored()
}

// Older rules refuse the commands as releases without them do. The switch ends a handover's wait,
// and a build of the older rules outlasts a change of members.
func TestMembersChangeAfterTheSwitch(t *testing.T) {
	f, _ := spotUnder(t, build.RulesSecured)
	f.bindKeys()
	member := f.genesis.Coordinators[0]
	f.refused(build.CodeUnknownAccount, f.joining(0, "new"))
	f.refused(build.CodeNotAllowed, f.removal(member.ID))
	f.refused(build.CodeNotAllowed, f.command(member.Key, build.TypeReady, &build.Ready{}))
	id := f.submit(0, f.terms(build.LaneSpot))
	f.auctioned(id, prices(8)...)
	f.handOver()
	f.duties()
	f.stage(HandoverDraining)
	f.must(f.rulesCommand(build.RulesOperated, 3))
	f.duties()
	f.stage(0)
	f.add(0, "new")
	f.restored()
	f.work([]ID{id})
	if b := f.build(id); b.State != build.Settled || b.Verdict != build.Agreed {
		t.Errorf("the build is %v, %v", b.State, b.Verdict)
	}
}

// judgeFinds wants the judge to find a deviation in a transcript after each of the changes.
func (f *farm) judgeFinds(r *certified, id ID, changes map[string]func(*build.Transcript)) {
	f.t.Helper()
	for field, change := range changes {
		t := r.transcript(f.t, id)
		change(t)
		report, err := transcript.Judge(wire.Encode(t), t.Digest(), build.Certificate{Transcripts: []ID{t.Digest()}}, transcript.Trust{
			GroupKeys: [][96]byte{t.GroupKey}, Defer: true,
			Founding: &transcript.Founding{Params: f.genesis.Params, Coordinators: f.genesis.Coordinators, Rosters: f.state().Rosters()},
		})
		check(f.t, err)
		if !strings.Contains(fmt.Sprint(report.Deviations), field) {
			f.t.Errorf("with another %s the judge says %v", field, report.Deviations)
		}
	}
}
