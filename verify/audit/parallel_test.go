package audit

import (
	"bytes"
	"maps"
	"runtime"
	"slices"
	"strings"
	"testing"

	"gavel/internal/testkit/longtest"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// Many files of builds are damaged, so that many goroutines have findings.
func TestReportIsTheSameOnAnyNumberOfProcessors(t *testing.T) {
	longtest.Slow(t)
	s := small().Copy()
	for i, path := range slices.Sorted(maps.Keys(s.Files)) {
		if dir, _, _ := strings.Cut(path, "/"); i%3 == 0 && slices.Contains([]string{"transcript", "manifest", "vsa"}, dir) {
			s.Files[path] = s.Files[path][1:]
		}
	}
	src := written(t, s)
	on := func(processors int) *Report {
		defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(processors))
		return must(Run(t.Context(), src, Options{}))
	}
	if one, many := on(1), on(8); len(one.Deviations) < 10 || one.Stopped != "" || asJSON(t, one) != asJSON(t, many) {
		t.Errorf("on one processor:\n%s\non eight:\n%s", one, many)
	}
}

// A check that was foreseen and made elsewhere counts as the replay's own, for a good signature and a bad one.
func TestForeseenSignaturesChangeNoOutcome(t *testing.T) {
	entries := slices.Clone(small().Entries[:40])
	forged := slices.IndexFunc(entries, func(e raftfsm.Entry) bool {
		var batch build.Batch
		return wire.Decode(e.Data, &batch) == nil && len(batch.Commands) > 0 && batch.Commands[0].Type.Signed()
	})
	var batch build.Batch
	check(t, wire.Decode(bytes.Clone(entries[forged].Data), &batch))
	batch.Commands[0].Signature[0] ^= 1
	entries = slices.Insert(entries, forged, raftfsm.Entry{Data: wire.Encode(&batch)})

	plain, foreseeing := must(raftfsm.NewReplay(small().Genesis)), must(raftfsm.NewReplay(small().Genesis))
	good := 0
	for _, check := range foreseeing.Foresee(entries) {
		if check() == nil {
			good++
		}
	}
	for i, e := range entries {
		want, got := plain.Apply(uint64(i+1), e.Data), foreseeing.Apply(uint64(i+1), e.Data)
		if !bytes.Equal(got.Record, want.Record) || i == forged && got.Outcomes[0].Code != build.CodeBadSignature {
			t.Fatalf("entry %d: %v, want %v", i, got.Outcomes, want.Outcomes)
		}
	}
	if good == 0 {
		t.Error("no signature was foreseen")
	}
}
