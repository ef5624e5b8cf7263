package transcript

import (
	"testing"

	"gavel/raftfsm/build"
)

func TestRunOnAnotherArchitectureThanTheTermsNameDeviates(t *testing.T) {
	for class, want := range map[string]int{"linux/arm64/v8/host-1": 0, "linux/arm64": 0, "linux/amd64/v3": 1, "linux/arm64be": 1} {
		b := &build.Build{Rules: build.NewestRules, Terms: build.Terms{Kind: "linux/arm64/big"}}
		b.Attempts = []build.Attempt{{State: build.AttemptOpened, Round: build.RoundFirst, Class: class}}
		j := &judge{b: b, report: new(Report)}
		if kind := j.checkArchitecture(); kind != "big" || len(j.report.Deviations) != want {
			t.Errorf("%s: the kind is %q, with the deviations %v", class, kind, j.report.Deviations)
		}
	}
}
