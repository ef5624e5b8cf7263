package sandboxescape

import (
	"os"
	"slices"
	"strings"
	"testing"

	"gavel/sandbox"
)

func TestTheManualListsEachGapOfTheWeakSandbox(t *testing.T) {
	manual, err := os.ReadFile("../../../docs/spec/THREATS.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, g := range gaps {
		if !strings.Contains(string(manual), "| "+g.text+" |") {
			t.Errorf("THREATS.md has no row %q", g.text)
		}
		for _, name := range g.probes {
			if !slices.ContainsFunc(Probes(), func(p Probe) bool { return p.Name == name }) {
				t.Errorf("there is no probe %s", name)
			}
			if knownGap(sandbox.Description{Name: "native", Notes: []string{g.note}}, name) != "" {
				t.Errorf("%s may succeed in a full sandbox", name)
			}
		}
	}
	if knownGap(sandbox.Description{Name: "process"}, "signal-process") != "" {
		t.Error("a signal may reach the machine on a kernel that can stop it")
	}
}
