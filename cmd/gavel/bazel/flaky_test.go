package bazel

import (
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/verify/diff"
)

// A coin toss was called "exit code: unknown (environment-dependent)".
func TestFlakyNamesATestAndNotItsVerdict(t *testing.T) {
	var out strings.Builder
	id := strings.Repeat("a", 64)
	show(&cli.Terminal{Out: &out, Err: new(strings.Builder)}, []*client.Flaky{
		{Build: id, Builds: 31, Verdict: "environment-dependent", Outputs: []string{"exit code"}, Causes: []diff.Cause{diff.Unknown}, Test: true, Target: "//:coin"},
		{Build: id, Builds: 2, Verdict: "non-deterministic", Outputs: []string{"app"}, Causes: []diff.Cause{diff.Unknown}},
	}, "")
	if want := "aaaaaaaaaaaa  //:coin: flaky test (in 31 builds)\naaaaaaaaaaaa  app: unknown (non-deterministic, in 2 builds)\n"; out.String() != want {
		t.Errorf("got\n%s", &out)
	}
}

// gavel bazel sent a reader to --json, which it lacks, for the name of the file that she wanted to publish.
func TestARedGateNamesWhatWasBuiltFromACause(t *testing.T) {
	list := causes{outputs: map[string]bool{}, places: map[string]int{}}
	list.addUnconfirmed([]client.Unconfirmed{
		{Target: "//:info", Outputs: []string{"info.txt"}, Why: "its result differs from build to build"},
		{Target: "//:app", Outputs: []string{"app"}, With: "info.txt"},
	})
	var out strings.Builder
	list.show(&cli.Terminal{Out: &out, Err: &out}, false)
	if got := out.String(); !strings.Contains(got, "built from these: 1 result, with app\n") || strings.Contains(got, "--json") {
		t.Errorf("got\n%s", got)
	}
}
