package client

import (
	"fmt"
	"testing"

	"gavel/verify/diff"
)

// A flaky test has no compared output, so only the shift's file of ends differs. gavel flaky blamed its report.
func TestARowThatDiffersOnlyInItsExitCode(t *testing.T) {
	x := &Flaky{Outputs: []string{"test.xml"}}
	x.explain([]*diff.Report{{Differences: []*diff.Difference{{Name: "ends"}, {Name: "outputs/0002/other"}}}}, 1)
	if got := fmt.Sprint(x.Outputs, x.Causes); got != "[exit code] [unknown]" {
		t.Error(got)
	}
}
