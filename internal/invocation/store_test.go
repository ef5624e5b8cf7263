package invocation

import (
	"fmt"
	"strings"
	"testing"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/overview"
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
	if r := load(t, s, "run"); r.Outcome() != overview.Failed || r.Built != 1 || len(r.Actions) != 1 || len(r.Tests) != 2 || r.Tests[0].Target != "//z" {
		t.Errorf("the run is %+v", r)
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

func TestRunsStayWithinTheBudget(t *testing.T) {
	s := Open(Config{BudgetBytes: 16 * minRunBytes * budgetShare})
	tell(t, s, 1, 0, "small", 1, &note{Kind: gavelv1.InvocationNote_KIND_BUILT})
	for i := range uint64(100) {
		tell(t, s, 2, 0, fmt.Sprint(i), i+2, &note{Kind: gavelv1.InvocationNote_KIND_BUILT})
	}
	load(t, s, "small")
	load(t, s, "99")
	if rows := len(s.table.(*memory).rows); rows > 2*18 {
		t.Errorf("%d rows stay, and the budget is for 16 runs", rows)
	}
}
