package upload

import (
	"bytes"
	"strings"
	"testing"

	"gavel/internal/testkit/files"
)

// Tests often have more keys than a line names: the one file that is secret comes first.
func TestSecretsBeforeFixtures(t *testing.T) {
	s := &selection{exposed: []string{"test/a.pem", "testdata/b.pem", "lib/fixtures/c.pem", "tests/d.pem", "web/.env", "test"}}
	var said bytes.Buffer
	s.reportExcluded(files.SayTo(&said), true)
	if want := "which look secret: test, web/.env, lib/fixtures/c.pem, test/a.pem and 2 more. "; !strings.Contains(said.String(), want) {
		t.Errorf("it says %q, want %q", said.String(), want)
	}
}
