package pipeline

import (
	"strings"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/assurance"
	"gavel/raftfsm/build"
)

// Bazel read only "every machine that could have built it gave up".
func TestAnErrorQuotesWorkersThatGaveUp(t *testing.T) {
	attempts := []*gavelv1.Attempt{{Worker: "w1", GaveUp: "no sandbox"}}
	for _, b := range []*gavelv1.Build{
		{Verdict: build.Failed.String()},
		{Verdict: build.Failed.String(), Interrupted: true},
		{Verdict: build.Failed.String(), Reason: build.ReasonNoWorkers},
		{Verdict: build.TooFew.String(), Delivered: true},
	} {
		b.Attempts = attempts
		if err := deliverable(b, assurance.Order{}); err == nil || !strings.Contains(err.Error(), `Worker w1 gave up: "no sandbox"`) {
			t.Errorf("%v gives %v", b, err)
		}
	}
}
