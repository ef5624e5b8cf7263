package client

import (
	"fmt"
	"testing"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/verify/attest"
	"gavel/verify/diff"
)

// A flaky test has no compared output, so only the shift's file of ends differs. gavel flaky blamed its report.
func TestARowThatDiffersOnlyInItsExitCode(t *testing.T) {
	x := &Flaky{Outputs: []string{"test.xml"}}
	x.recordDifferences([]*diff.Report{{Differences: []*diff.Difference{{Name: "ends"}, {Name: "outputs/0002/other"}}}}, 1)
	if got := fmt.Sprint(x.Outputs, x.Causes); got != "[exit code] [unknown]" {
		t.Error(got)
	}
}

// A test that ran 40 times gave 31 lines of "exit code: unknown", and none had its name.
func TestAFlakyTestIsListedOnceByItsTarget(t *testing.T) {
	run := func(target string, row int) numberedAction {
		return numberedAction{&action.Action{
			Digest: cas.Of(fmt.Append(nil, target, row)), Test: true, Env: []attest.EnvVar{{Name: "TEST_TARGET", Value: target}},
		}, row}
	}
	var list flakyList
	list.add(&gavelv1.Build{Verdict: "judged", Attempts: []*gavelv1.Attempt{{Slashed: true}}}, []numberedAction{run("//:coin", wholeBuild), run("//:forged", wholeBuild)})
	added := list.add(&gavelv1.Build{Verdict: "non-deterministic"}, []numberedAction{run("//:coin", 0), run("//:coin", 1), run("", 2), run("", 3)})
	got := fmt.Sprint(len(added))
	for _, x := range list {
		got += fmt.Sprintf(", %q %d %v", x.Target, x.Builds, x.Convicted)
	}
	if want := `2, "//:coin" 2 false, "//:forged" 1 true, "" 1 false, "" 1 false`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
