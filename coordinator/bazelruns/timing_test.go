package bazelruns

import (
	"math"
	"slices"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/bazel/buildevents"
	"gavel/internal/display"
)

func timed(target string, step, after uint64, asked, answer, run int64) *note {
	return &note{
		Kind: gavelv1.InvocationNote_KIND_BUILT, Target: target, AskedWallMillis: asked, AnswerMillis: answer, RunMillis: run,
		Times: &gavelv1.ActionTimes{Step: step, After: after, FetchMillis: 10, VerifyMillis: 20},
	}
}

func TestTheCriticalPathFollowsInputs(t *testing.T) {
	r := new(Run)
	early := timed("last and short", 5, 0, 2000, 50, 40)
	early.Times = &gavelv1.ActionTimes{Step: 5, Early: true}
	r.fillLists([]*note{
		timed("a", 1, 0, 1000, 200, 100), timed("b", 2, 1, 1200, 200, 100), timed("long and alone", 3, 0, 1000, 500, 400), timed("c", 4, 2, 1450, 200, 100),
		{Kind: gavelv1.InvocationNote_KIND_VERIFIED, Times: &gavelv1.ActionTimes{Step: 5, VerifyMillis: 70, Confirmations: 2}}, early,
	})
	got := r.Timing()
	var chain []string
	for _, s := range got.Chain {
		chain = append(chain, s.Note.Target)
	}
	if !slices.Equal(chain, []string{"a", "b", "c"}) || got.ChainPhases != (Phases{210, 30, 300, 60}) || got.SpanMillis != 1050 || got.BusyMillis != 700 {
		t.Errorf("the chain is %q, and the timing %+v", chain, got)
	}
	if s := got.Steps[4]; s.LateMillis != 70 || s.Pending || s.Confirmations != 2 || s.Critical {
		t.Errorf("the early answer is %+v", s)
	}
}

func TestMadeUpTimesStayWithinTheirAnswer(t *testing.T) {
	r := new(Run)
	r.fillLists([]*note{timed("a", 1, 2, 1, 100, math.MaxInt64), timed("b", 2, 1, math.MaxInt64, math.MinInt64, -1), timed("c", 3, 3, 1, 25, 0)})
	got := r.Timing()
	for i, want := range []Phases{{RunMillis: 100}, {FetchMillis: 5, VerifyMillis: 20}, {}} {
		if got.Steps[i].Phases != want {
			t.Errorf("step %d has %+v, want %+v", i, got.Steps[i].Phases, want)
		}
	}
}

func TestARefutedAnswerFailsItsRun(t *testing.T) {
	for coordinator := range byte(3) {
		s := Open(Config{})
		tell(t, s, 1, 1, "run", 1, &note{Kind: gavelv1.InvocationNote_KIND_STATE, Detail: buildevents.Succeeded})
		tell(t, s, 1, coordinator, "run", 2, &note{Kind: gavelv1.InvocationNote_KIND_DIFFERS, Detail: buildevents.NotConfirmed})
		if r := load(t, s, "run"); r.Outcome() != display.Failed || len(r.Refutations) != 1 {
			t.Errorf("told to coordinator %d, the run is %+v", coordinator, r)
		}
	}
}
