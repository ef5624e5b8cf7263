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

func TestErrorOfATieNamesTheProcessors(t *testing.T) {
	b := &gavelv1.Build{Verdict: "unverified", Attempts: []*gavelv1.Attempt{
		{Worker: "ann", Round: "first", Result: []byte{1}, CpuMillis: 2000},
		{Worker: "ben", Round: "first", Result: []byte{2}, CpuMillis: 4000},
		{Worker: "ann", Round: "recheck", Result: []byte{1}, CpuMillis: 2000},
	}}
	if err := deliverable(b, assurance.Order{}); err == nil || !strings.Contains(err.Error(), "2 on ann; 4 on ben") || !strings.Contains(err.Error(), "property cpus to 2") {
		t.Errorf("Bazel is told: %v", err)
	}
}
