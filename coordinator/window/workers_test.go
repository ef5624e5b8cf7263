package window

import (
	"strings"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/internal/buildindex"
)

func TestWrongDirectAnswersAreRejectedResults(t *testing.T) {
	m := shownWorker{Worker: &gavelv1.Worker{Name: "w-3", OutvotedShifts: 1, LastOutvotedShift: make([]byte, 32)}, Record: new(buildindex.Worker)}
	for page, data := range map[string]any{
		"workers": map[string]any{"Listed": listPart[shownWorker]{Rows: []shownWorker{m}}, "Current": true},
		"worker":  &workerPage{shownWorker: m},
	} {
		if text := rendered(t, page, "main", data); !strings.Contains(text, "outvoted "+times(1)) || strings.Contains(text, "No build has rejected") {
			t.Errorf("the page %s shows a clean record:\n%s", page, text)
		}
	}
}

func TestASickWorkerIsNotShownAsDraining(t *testing.T) {
	m := shownWorker{Worker: &gavelv1.Worker{Name: "w-3", Draining: true, Sick: "engine"}, Record: new(buildindex.Worker)}
	if text := rendered(t, "worker", "main", &workerPage{shownWorker: m}); !strings.Contains(text, "sick: engine") || strings.Contains(text, "draining") {
		t.Errorf("the worker's page:\n%s", text)
	}
}

func TestTheFrontPageSaysWhyAPoolCannotBuild(t *testing.T) {
	pools := showAbilities([]*gavelv1.PoolAbility{{Pool: "a", CanBuild: "yes"}, {Pool: "b", CanBuild: "no", Why: "too <few>"}})
	text := rendered(t, "now", "main", &nowPage{Info: &gavelv1.InfoResponse{Ready: true}, Cluster: new(gavelv1.ClusterResponse), Pools: pools})
	if !strings.Contains(text, "pool a · can build") || !strings.Contains(text, "Pool b cannot build: too &lt;few&gt;.") {
		t.Errorf("the front page:\n%s", text)
	}
}
