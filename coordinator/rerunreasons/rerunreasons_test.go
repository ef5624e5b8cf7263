package rerunreasons

import (
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/bazel/buildevents"
)

func TestAFailureFromTheCacheDidNotRun(t *testing.T) {
	const failed = gavelv1.InvocationNote_KIND_FAILED
	notes := []*gavelv1.InvocationNote{{Kind: failed, Detail: "the job failed"}, {Kind: failed, Detail: buildevents.CachedFailure}}
	got := withHits(notes)
	if got[0] != notes[0] || got[1].Kind != gavelv1.InvocationNote_KIND_CACHED || notes[1].Kind != failed {
		t.Errorf("%v gives %v", notes, got)
	}
}
