package bazelruns

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/bazel/buildevents"
	"gavel/internal/display"
	"gavel/raftfsm/wire"
)

type note = gavelv1.InvocationNote

func tell(t *testing.T, s *Store, account, coordinator byte, id string, batch uint64, notes ...*note) {
	t.Helper()
	for _, n := range notes {
		n.Invocation = id
	}
	if err := s.Take(t.Context(), Teller{Account: [32]byte{account}}, [32]byte{coordinator}, &gavelv1.InvocationNotes{Batch: batch, Notes: notes}, time.Unix(int64(batch), 0)); err != nil {
		t.Fatal(err)
	}
}

func load(t *testing.T, s *Store, id string) *Run {
	t.Helper()
	runs, err := s.List(t.Context(), id)
	if err != nil || len(runs) != 1 || s.Load(t.Context(), runs[0]) != nil {
		t.Fatalf("run %s: %v, %v", id, runs, err)
	}
	return runs[0]
}

func TestARunThatTwoCoordinatorsWereTold(t *testing.T) {
	s := Open(Config{})
	state := func(s string) *note { return &note{Kind: gavelv1.InvocationNote_KIND_STATE, Detail: s} }
	test := func(name, end string) *note {
		return &note{Kind: gavelv1.InvocationNote_KIND_TEST, Target: name, Detail: end}
	}
	for coordinator := range byte(2) { // as after a lost answer
		tell(t, s, 1, coordinator, "run", 1, state("running"), &note{Kind: gavelv1.InvocationNote_KIND_BUILT}, test("//a", "passed"))
	}
	tell(t, s, 1, 1, "run", 2, test("//a", "passed"), test("//z", "timed out"), state("failed"))
	tell(t, s, 1, 0, "run", 3, state("ended"))
	if r := load(t, s, "run"); r.Outcome() != display.Failed || r.Built != 1 || len(r.Actions) != 1 || len(r.Tests) != 2 || r.Tests[0].Target != "//z" {
		t.Errorf("the run is %+v", r)
	}
}

// Behind a load balancer Bazel's last call, which says "failed" after Ctrl-C, may reach another coordinator.
func TestACancelledRunStaysCancelled(t *testing.T) {
	for first := range byte(2) {
		s := Open(Config{})
		tell(t, s, 1, first, "run", 1, &note{Kind: gavelv1.InvocationNote_KIND_STATE, Detail: "cancelled"}, &note{Kind: gavelv1.InvocationNote_KIND_BRANCH, Detail: "main"})
		tell(t, s, 1, 1-first, "run", 2, &note{Kind: gavelv1.InvocationNote_KIND_STATE, Detail: "failed"})
		if r := load(t, s, "run"); r.Outcome() != display.Cancelled || r.Branch != "main" {
			t.Errorf("the run is %+v", r)
		}
	}
}

func TestALargeRunKeepsItsFailures(t *testing.T) {
	s, long := Open(Config{}), strings.Repeat("x", 1<<20)
	for batch := range uint64(20) {
		tell(t, s, 1, 0, "run", batch+1, &note{Kind: gavelv1.InvocationNote_KIND_BUILT, Output: long})
	}
	tell(t, s, 1, 0, "run", 21, &note{Kind: gavelv1.InvocationNote_KIND_FAILED})
	if r := load(t, s, "run"); r.Built != 20 || len(r.Actions) != 5 || len(r.Failures) != 1 {
		t.Errorf("%d built, %d listed, %d failures", r.Built, len(r.Actions), len(r.Failures))
	}
}

func TestASilentRunHasEnded(t *testing.T) {
	s := Open(Config{})
	for id, c := range map[string]struct {
		ago  time.Duration
		want display.Outcome
	}{"alive": {0, display.Running}, "dead": {2 * buildevents.Silence, display.Ended}} {
		tell(t, s, 1, 0, id, uint64(time.Now().Add(-c.ago).Unix()), &note{Kind: gavelv1.InvocationNote_KIND_STATE, Detail: buildevents.Running})
		if got := load(t, s, id).Outcome(); got != c.want {
			t.Errorf("the run %s is %q, want %q", id, got, c.want)
		}
	}
}

// stored returns the rows of a store and their bytes.
func stored(t *testing.T, s *Store) (rows, bytes int64) {
	t.Helper()
	if err := s.table.scan(t.Context(), nil, func(key, content []byte) { rows, bytes = rows+1, bytes+int64(len(key)+len(content)) }); err != nil {
		t.Fatal(err)
	}
	return rows, bytes
}

func TestTidyRemovesExpiredRunsAndBatchesWithoutAHead(t *testing.T) {
	s := Open(Config{Retain: func() time.Duration { return time.Minute }})
	for id, second := range map[string]uint64{"expired": 100, "headless": 150, "kept": 150} {
		tell(t, s, 1, 0, id, second, &note{Kind: gavelv1.InvocationNote_KIND_BUILT})
	}
	if err := errors.Join(s.table.remove([][]byte{load(t, s, "headless").key().row(headRow, make([]byte, 8))}), s.tidy(t.Context(), time.Unix(200, 0))); err != nil {
		t.Fatal(err)
	}
	if rows, _ := stored(t, s); rows != 2 || len(load(t, s, "kept").Actions) != 1 {
		t.Errorf("%d rows stay, want the head and the batch of one run", rows)
	}
}

func TestAHeadReadsWithAndWithoutItsCatches(t *testing.T) {
	h := &head{Batches: 1, ID: "run", Built: 3, Caught: 2}
	counted := wire.Encode(h)
	if got := readHead(counted); *got != *h {
		t.Errorf("the head reads as %+v", got)
	}
	h.Caught = 0
	if got := readHead(counted[:len(counted)-8]); *got != *h {
		t.Errorf("a head that ends before the count reads as %+v", got)
	}
}

func FuzzHead(f *testing.F) {
	f.Add(wire.Encode(&head{Batches: 1, ID: "run", Branch: "main"}))
	f.Add(append(wire.Encode(&head{}), make([]byte, 8)...))          // a count of 0
	f.Add(append(wire.Encode(&head{Caught: 1}), make([]byte, 4)...)) // an empty branch
	f.Fuzz(func(t *testing.T, raw []byte) {
		if h := new(head); wire.Decode(raw, h) == nil && !bytes.Equal(wire.Encode(h), raw) {
			t.Errorf("%x is encoded as %x", raw, wire.Encode(h))
		}
	})
}

func TestARunSaysThatNotesAreMissing(t *testing.T) {
	s := Open(Config{BudgetBytes: 16 << 20})
	built := func(bytes int64) *note {
		return &note{Kind: gavelv1.InvocationNote_KIND_BUILT, Target: strings.Repeat("x", int(bytes))}
	}
	tell(t, s, 1, 1, "whole", 1, built(1))
	tell(t, s, 1, 1, "cut", 2, &note{Detail: buildevents.Incomplete})
	tell(t, s, 1, 1, "full", 3, built(s.runLimit()/2), built(1))
	for id, want := range map[string]bool{"whole": false, "cut": true, "full": true} {
		if got := load(t, s, id).Incomplete; got != want {
			t.Errorf("%s: %v", id, got)
		}
	}
}
