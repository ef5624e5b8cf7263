package bazelruns

import (
	"testing"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/bazel/buildevents"
	"gavel/internal/display"
)

func TestOnlyTheNextLoginOfItsRuleContinuesARun(t *testing.T) {
	for _, c := range []struct {
		rule, laterRule, state string
		lastSeconds            int64
		want                   int
	}{
		{"ci", "ci", buildevents.Running, 5, 1},
		{"ci", "ci", buildevents.Running, 15, 2}, // the first login still reports
		{"ci", "ci", buildevents.Failed, 5, 2},
		{"ci", "other", buildevents.Running, 5, 2},
		{"", "", buildevents.Running, 5, 2},
	} {
		const id = buildevents.JobsPrefix + "A"
		later := &Run{Teller: Teller{Rule: c.laterRule}, ID: id, First: time.Unix(10, 0), Last: time.Unix(20, 0)}
		first := &Run{Teller: Teller{Rule: c.rule}, ID: id, State: c.state, Last: time.Unix(c.lastSeconds, 0)}
		if got := WithoutContinued([]*Run{later, first}); len(got) != c.want || got[0] != later {
			t.Errorf("%+v leaves %d runs", c, len(got))
		}
	}
}

func TestALoadedRunOfAnotherProjectIsRuledOut(t *testing.T) {
	s := Open(Config{})
	note := &gavelv1.InvocationNote{Invocation: buildevents.JobsPrefix + "A", Mnemonic: display.ProjectMnemonic, Output: "shop"}
	if err := s.Take(t.Context(), Teller{}, [32]byte{}, &gavelv1.InvocationNotes{Batch: 1, Notes: []*gavelv1.InvocationNote{note}}, time.Now()); err != nil {
		t.Fatal(err)
	}
	runs, err := s.List(t.Context(), "")
	if err != nil || len(runs) != 1 || !s.MayBeOf(runs[0], "blog") {
		t.Fatalf("the run is missing, or ruled out before it was loaded: %v, %v", runs, err)
	}
	if err := s.Load(t.Context(), new(*runs[0])); err != nil || s.MayBeOf(runs[0], "blog") || !s.MayBeOf(runs[0], "shop") {
		t.Errorf("the project of the loaded run is not known: %v", err)
	}
	if bazel := (&Run{ID: "of-bazel"}); s.MayBeOf(bazel, "shop") || !s.MayBeOf(bazel, "") {
		t.Error("a run of Bazel has a project")
	}
}
