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
