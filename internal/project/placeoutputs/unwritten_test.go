package placeoutputs

import (
	"strings"
	"testing"

	"gavel/api/client"
)

// People took "-o DIR" for "-o .", which replaces the edit that was kept.
func TestTheAdviceAfterAKeptEditAsksForANewDirectory(t *testing.T) {
	fetch := FetchCommand(&client.Farm{}, &client.Report{Build: strings.Repeat("a", 64)})
	got := Describe(client.Unwritten{Paths: []string{"text"}, Reason: client.UnwrittenChanged, Fetch: fetch})
	if !strings.Contains(got, "into a new directory") || !strings.HasSuffix(got, "-o NEW_DIR`, or run again") {
		t.Error(got)
	}
}
