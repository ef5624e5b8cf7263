package scenarios

import (
	"testing"

	. "gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// Workers on one host build and validate as any others, and the transcript has the host that each named last.
func TestTranscriptsHaveHosts(t *testing.T) {
	f := twoKinds(t, build.NewestRules)
	name := func(w int, host build.Host) build.Command {
		return f.command(f.workers[w], build.TypeHost, &build.NameHost{Host: host})
	}
	earlier := name(0, 5)
	f.must(earlier)
	for w := range f.workers {
		f.must(name(w, 7))
	}
	f.must(earlier) // answered as it was, and without effect
	f.must(name(1, 0))
	f.refused(build.CodeNotAllowed, f.command(f.requesters[0], build.TypeHost, &build.NameHost{Host: 7}))
	var got build.Transcript
	f.replicas[0].observe = func(a Applied) {
		f.judged(a)
		for _, of := range a.Transcripts {
			check(t, wire.Decode(of.Bytes, &got))
		}
	}
	b, _ := f.playKinds(func(int) string { return "same" }) // it restores a replica from a snapshot
	if b.Verdict != build.Agreed || len(got.Parties) < 4 {
		t.Fatalf("the verdict is %v, with %d parties", b.Verdict, len(got.Parties))
	}
	for _, p := range got.Parties {
		want := build.Host(7)
		if p.ID == b.Requester || p.ID == build.AccountID(f.workers[1]) {
			want = 0
		}
		if p.Host != want {
			t.Errorf("%s has host %d, want %d", p.Name, p.Host, want)
		}
	}
	old := twoKinds(t, build.RulesGuarded) // refuses it like any unknown command
	old.refused(build.CodeMalformed, old.command(old.workers[0], build.TypeHost, &build.NameHost{Host: 7}))
}
