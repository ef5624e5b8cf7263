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
