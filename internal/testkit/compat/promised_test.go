package compat

import (
	"fmt"
	"testing"
)

func TestOnlyTheUnreleasedPartOfTheChangelogAnnouncesABreak(t *testing.T) {
	text := "## Unreleased\n- Removed `gavel lab`.\n- Changed `client.Report`.\n- `gavel verify --strict` is on.\n" +
		fmt.Sprintf("\n## 0.%d\n- Removed `gavel demo`.\n", len(Releases))
	for name, want := range map[string]bool{
		"gavel lab":             true,
		"gavel lab odds --json": true,
		"gavel label":           false,
		"client.Report":         true,
		"client.Report.Build":   false,
		"gavel verify --strict": false,
		"gavel demo":            false,
	} {
		if got := announces(text, name); got != want {
			t.Errorf("%s: announced is %v, want %v", name, got, want)
		}
	}
}
