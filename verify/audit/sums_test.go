package audit

import (
	"strings"
	"testing"

	"gavel/internal/testkit/userinputtest"
)

// With Windows line endings in the list of checksums, every file of a copy once deviated.
func TestSumsAsPeopleSaveThem(t *testing.T) {
	userinputtest.Hold(t, userinputtest.Ways(strings.Repeat("ab", 32)+"  checkpoint\n"+strings.Repeat("cd", 32)+"  tile/0/000\n"), readSums)
}
