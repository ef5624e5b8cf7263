package raftfsm

import (
	"os"
	"regexp"
	"strconv"
	"testing"

	"gavel/internal/base/dataformat"
)

// Operators look up in docs/guides/operating/UPGRADING.md what gavel version prints, so the newest format
// there is the one that this release writes, and each snapshot version belongs to one.
func TestDataFormatIsDocumented(t *testing.T) {
	manual, err := os.ReadFile("../docs/guides/operating/UPGRADING.md")
	if err != nil {
		t.Fatal(err)
	}
	table := regexp.MustCompile(`(?s)\| data format \|.*?\n\n`).Find(manual)
	rows := regexp.MustCompile(`(?m)\| (\d+) \|$`).FindAllSubmatch(table, -1)
	if len(rows) == 0 {
		t.Fatal("docs/guides/operating/UPGRADING.md has no table of data formats")
	}
	if newest, _ := strconv.Atoi(string(rows[len(rows)-1][1])); newest != DataFormat {
		t.Errorf("docs/guides/operating/UPGRADING.md ends with data format %d, this release writes %d", newest, DataFormat)
	}
	if dataformat.Current != DataFormat {
		t.Errorf("directories are marked with data format %d, this release writes %d", dataformat.Current, DataFormat)
	}
	const beside = 10 // formats without a snapshot version of their own: 7 to 16
	if formats := snapshotVersionGuarded - snapshotVersion + 1; formats+beside != DataFormat {
		t.Errorf("snapshots have %d versions since the first release, and data formats are up to %d", formats, DataFormat)
	}
}
