package client

import (
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/assurance"
	"gavel/internal/proof/lineage"
	"gavel/internal/proof/walk"
	"gavel/raftfsm/build"
)

// Each row is one answer, and the list of the gate in which it must end.
func TestTheGateSortsAnswers(t *testing.T) {
	reproduced := assurance.Assurance{Verdict: assurance.Reproduced, Validators: 2, Confirmations: 2}
	unsampled, varies := assurance.Assurance{Verdict: assurance.Unsampled}, assurance.Assurance{Verdict: assurance.NotReproducible}
	judged := &gavelv1.Build{Verdict: build.Judged.String(), Result: make([]byte, 32), Attempts: []*gavelv1.Attempt{{Result: []byte("odd")}}}
	once := &gavelv1.Build{Once: true}
	weak, forged := &walk.Flaw{Input: "in"}, &walk.Flaw{Input: "in", Producer: lineage.Producer{Refuted: true}}
	type lists struct{ fallen, notRebuilt, notReproducible, flaky, outvoted, once int }
	for name, c := range map[string]struct {
		test  bool
		is    assurance.Assurance
		below *walk.Flaw
		answer
		want lists
	}{
		"a confirmed file":                    {is: reproduced},
		"an unsampled file":                   {is: unsampled, want: lists{notRebuilt: 1}},
		"a file that ran once":                {is: unsampled, answer: answer{view: once}, want: lists{notRebuilt: 1}},
		"a file that differs each time":       {is: varies, want: lists{notReproducible: 1}},
		"a file whose validator was outvoted": {is: reproduced, answer: answer{view: judged}},
		"an outvoted early file":              {is: reproduced, answer: answer{view: judged, differs: true}, want: lists{fallen: 1}},
		"a withdrawn file":                    {is: reproduced, answer: answer{view: &gavelv1.Build{WithdrawnBy: []byte{1}}}, want: lists{fallen: 1}},
		"a file above a forged one":           {is: reproduced, below: forged, want: lists{fallen: 1}},
		"a steady test":                       {test: true, is: reproduced},
		"a test whose runs differ":            {test: true, is: varies, answer: answer{view: judged}, want: lists{flaky: 1}},
		"an outvoted early test":              {test: true, is: reproduced, answer: answer{view: judged, differs: true}, want: lists{flaky: 1, outvoted: 1}},
		"a test of a convicted worker":        {test: true, is: reproduced, answer: answer{view: judged, differs: true, guilty: true}, want: lists{fallen: 1}},
		"a test that ran once":                {test: true, is: unsampled, answer: answer{view: once}, want: lists{once: 1}},
		"an unsampled test":                   {test: true, is: unsampled, answer: answer{view: &gavelv1.Build{}}, want: lists{notRebuilt: 1}},
		"a flaky test above a forged file":    {test: true, is: varies, below: forged, answer: answer{view: judged}, want: lists{fallen: 1}},
		"a test once above an unsampled file": {test: true, is: unsampled, below: weak, answer: answer{view: once}, want: lists{notRebuilt: 1}},
	} {
		a, found := c.answer, new(Confirmed)
		a.InvocationAnswer, a.step = &gavelv1.InvocationAnswer{}, lineage.Step{Row: lineage.Alone}
		step := walk.Result{Producer: lineage.Producer{Step: a.step, Assurance: c.is}, Recipe: &lineage.Recipe{Test: c.test}, Below: c.below}
		found.judgeAnswers([]*answer{&a}, []walk.Result{step}, nil, true)
		got := lists{len(found.Fallen), len(found.NotRebuilt), len(found.NotReproducible), len(found.Flaky), 0, found.TestsOnce}
		if len(found.Flaky) > 0 && found.Flaky[0].Outvoted {
			got.outvoted = 1
		}
		if got != c.want {
			t.Errorf("%s: %+v, want %+v", name, got, c.want)
		}
	}
}

func TestOnlyTheWorkerThatGaveAnAnswerCounts(t *testing.T) {
	first, panel := build.RoundFirst.String(), build.RoundPanel.String()
	early, direct := &answer{InvocationAnswer: &gavelv1.InvocationAnswer{}}, &answer{InvocationAnswer: &gavelv1.InvocationAnswer{Worker: []byte("w")}}
	if !early.givenBy(&gavelv1.Attempt{Round: first}) || early.givenBy(&gavelv1.Attempt{Round: first, Seat: 1}) || early.givenBy(&gavelv1.Attempt{Round: panel}) {
		t.Error("an early answer is its builder's")
	}
	if !direct.givenBy(&gavelv1.Attempt{Round: first, Seat: 1, WorkerId: []byte("w")}) || direct.givenBy(&gavelv1.Attempt{Round: first, WorkerId: []byte("v")}) {
		t.Error("a direct answer is its signer's")
	}
}
