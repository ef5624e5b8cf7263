package scenarios

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"testing"

	. "gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// rulesCommand switches the rules by the word of the first n coordinators.
func (f *farm) rulesCommand(r build.Rules, n int) build.Command {
	m := &build.SetRules{Rules: r, Reason: "a new release"}
	for i := range f.genesis.Coordinators[:n] {
		c := &f.genesis.Coordinators[i]
		m.Known = append(m.Known, build.Vouch{Coordinator: c.ID, Signature: f.sign(f.keyOf(c.Key), build.RulesBytes(f.state().Cluster(), r))})
	}
	return f.command(f.admin, build.TypeRules, m)
}

// backsDown forges as a builder, and builds rightly when all build again.
func backsDown(w int, a *build.Attempt) (string, build.Status) {
	if w == 0 && a.Round == build.RoundFirst {
		return "forged", build.StatusExited
	}
	return "right", build.StatusExited
}

// A farm goes over to newer rules from the entry on that says so; what was submitted
// before ends under the old ones.
func TestRulesSwitch(t *testing.T) {
	f, _ := spotUnder(t, build.RulesFirst)
	before := f.submit(0, f.terms(build.LaneSpot))
	if says := f.refused(build.CodeNotAllowed, f.rulesCommand(build.RulesRepeat, 2)); !strings.Contains(says, f.genesis.Coordinators[2].Name) {
		t.Errorf("refused with %q, which names nobody", says)
	}
	f.must(f.rulesCommand(build.RulesRepeat, 3))
	f.must(f.rulesCommand(build.RulesRepeat, 3)) // finds its work done
	f.snapshotRestore(1)
	f.same()
	after := f.submit(0, f.terms(build.LaneSpot))
	for id, slashed := range map[ID]bool{before: true, after: false} {
		f.auctioned(id, prices(8)...)
		f.run(id, backsDown)
		f.deliver(id)
		if b := f.build(id); b.Verdict != build.Judged || b.Builder().Slashed != slashed {
			t.Errorf("under rules %d: %v, slashed %v", b.Rules, b.Verdict, b.Builder().Slashed)
		}
	}
	f.same()
	f.refused(build.CodeNotAllowed, f.rulesCommand(build.NewestRules+1, 3))
	f.refused(build.CodeNotAllowed, f.rulesCommand(build.RulesFirst, 3))
}

// A coordinator whose key was revoked is not asked.
func TestRulesWithoutARevokedCoordinator(t *testing.T) {
	f, _ := spotUnder(t, build.RulesFirst)
	gone := &f.genesis.Coordinators[2]
	f.must(f.command(f.admin, build.TypeRevoke, &build.Revoke{Account: gone.ID, Key: gone.ID, Reason: "gone"}))
	f.must(f.rulesCommand(build.RulesRepeat, 2))
}

// While some coordinator runs a release that does not know this command, refusing it
// must have the same code and effect as there. At 4ff4668 a sender that is no worker is
// told so. A worker is told that the type is unknown, and its absence ends.
func TestEarlyRulesAreRefusedAsBefore(t *testing.T) {
	f, _ := spotUnder(t, build.RulesFirst)
	f.refused(build.CodeNotAllowed, f.command(f.requesters[0], build.TypeRules, &build.SetRules{Rules: 2}))
	f.refused(build.CodeNotAllowed, f.command(f.admin, build.TypeRules, &build.SetRules{Rules: 2}))
	worker := f.worker(0)
	for _, r := range f.replicas {
		r.SetAbsent(worker.ID)
	}
	f.refused(build.CodeMalformed, f.command(f.workers[0], build.TypeRules, &build.SetRules{Rules: 2}))
	if worker.Absent {
		t.Error("the worker is still absent")
	}
}

// Under the first rules every encoding has the bytes that 4ff4668 would have written.
func TestFirstRulesLeaveNoTrace(t *testing.T) {
	f, _ := spotUnder(t, build.RulesFirst)
	id := f.submit(0, f.terms(build.LaneSpot))
	_, snap := f.replicas[0].Snapshot()
	if snap[0] != snapshotVersion {
		t.Errorf("snapshot version %d", snap[0])
	}
	if hashed, _, _ := f.probe().Hashed(); hashed {
		t.Error("the state has a record of rules")
	}
	b := *f.build(id)
	first := wire.Encode(&b)
	b.Rules = build.RulesRepeat
	if newer := wire.Encode(&b); first[len(first)-1] != 0 || len(newer) != len(first)+4 || !bytes.Equal(first[:len(first)-1], newer[:len(first)-1]) {
		t.Errorf("a build of the first rules ends in %#x and has %d bytes, one of newer ones %d", first[len(first)-1], len(first), len(newer))
	}
	g := *f.genesis
	digest := g.Digest()
	g.Rules = 0
	if g.Digest() != digest {
		t.Error("naming the first rules changes the genesis")
	}
	g.Rules = build.RulesRepeat
	if g.Digest() == digest {
		t.Error("newer rules do not change the genesis")
	}
}

// Taking a snapshot only reads: it is taken while others read the state.
func TestSnapshotChangesNothing(t *testing.T) {
	f, _ := spotUnder(t, build.RulesFirst)
	before := f.probe().Internals().StoredRules
	f.replicas[0].Snapshot()
	if f.probe().Internals().StoredRules != before {
		t.Errorf("a snapshot has changed the state's rules from %d to %d", before, f.probe().Internals().StoredRules)
	}
}

// Two binaries with different drafts of a version must not work on one farm.
func TestAnotherDraftIsRefused(t *testing.T) {
	f, _ := spotUnder(t, build.RulesGuarded)
	own := build.RulesAssured.Draft()
	number := func(draft uint32) []byte {
		return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(nil, uint32(build.RulesAssured)), draft)
	}
	refuses := func(what string, err any) {
		t.Helper()
		if want := fmt.Sprintf("draft %d of rules 9, but the farm has draft %d", own, own+1); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s of another draft: %v", what, err)
		}
	}
	amended := func(raw []byte) []byte {
		at := bytes.LastIndex(raw, number(own))
		return slices.Concat(raw[:at], number(own+1), raw[at+8:])
	}
	var other build.SetRules
	raw := wire.Encode(&build.SetRules{Rules: build.RulesAssured})
	check(t, wire.Decode(binary.BigEndian.AppendUint32(raw[:len(raw)-4], own+1), &other))
	signed := func(m build.SetRules, msg []byte) build.Command {
		for _, c := range f.genesis.Coordinators {
			m.Known = append(m.Known, build.Vouch{Coordinator: c.ID, Signature: f.sign(c.Key, msg)})
		}
		return f.command(f.admin, build.TypeRules, &m)
	}
	cluster := f.state().Cluster()
	f.refused(build.CodeNotAllowed, signed(build.SetRules{Rules: build.RulesAssured}, other.KnownBytes(cluster)))
	f.refused(build.CodeNotAllowed, signed(other, build.RulesBytes(cluster, build.RulesAssured)))

	f.must(f.rulesCommand(build.RulesAssured, 3))
	_, snap := f.replicas[0].Snapshot()
	refuses("a snapshot", f.startReplica().Restore(bytes.NewReader(amended(snap))))
	b := f.build(f.submit(0, f.terms(build.LaneSpot)))
	refuses("a build", wire.Decode(amended(wire.Encode(b)), new(build.Build)))
	refuses("a genesis", wire.Decode(amended(wire.Encode(&Genesis{Rules: build.RulesAssured})), new(Genesis)))
	defer func() { refuses("a log", recover()) }()
	f.send(signed(other, other.KnownBytes(cluster)))
}
