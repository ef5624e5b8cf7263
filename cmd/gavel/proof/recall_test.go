package proof

import (
	"strings"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
)

// A recall once ended with 0 although the farm had not searched its expired steps.
func TestExpiredStepsAreAGapOfARecall(t *testing.T) {
	var r recallReport
	r.add(&gavelv1.RecallResponse{SinceMillis: 24 * 3_600_000})
	if len(r.Lacks) != 1 || !strings.Contains(r.Lacks[0], "1970-01-02") {
		t.Errorf("the report lacks %q", r.Lacks)
	}
}
