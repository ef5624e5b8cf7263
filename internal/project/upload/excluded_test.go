package upload

import (
	"bytes"
	"maps"
	"slices"
	"strings"
	"testing"

	"gavel/internal/testkit/files"
)

// Tests often have more keys than a line names: the one file that is secret comes first.
func TestSecretsBeforeFixtures(t *testing.T) {
	s := &selection{secrets: []string{"test/a.pem", "testdata/b.pem", "lib/fixtures/c.pem", "tests/d.pem", "web/.env", "test"}}
	var said bytes.Buffer
	s.reportExcluded(files.SayTo(&said))
	if want := "not uploaded: test, web/.env, lib/fixtures/c.pem, test/a.pem and 2 more ("; !strings.Contains(said.String(), want) {
		t.Errorf("it says %q, want %q", said.String(), want)
	}
}

// The proof of one release lay in the project, became an input of the next one, and made its check fail.
func TestProofsAreNoInputs(t *testing.T) {
	dir := t.TempDir()
	files.Write(t, dir, map[string]string{"app.proof": "gavel-proof\n\x01", "renamed": "gavel-proof\r\n\x01", "wanted": "gavel-proof\n\x01", "notes.proof": "text", IgnoreName: "!/wanted"})
	s := &selection{dir: dir}
	if got, want := slices.Sorted(maps.Keys(selected(t, s))), []string{IgnoreName, "notes.proof", "wanted"}; !slices.Equal(got, want) {
		t.Errorf("inputs are %q, want %q", got, want)
	}
	var said bytes.Buffer
	s.reportExcluded(files.SayTo(&said))
	if got, want := said.String(), "not uploaded: app.proof, renamed (proofs of earlier builds)\n"; got != want {
		t.Errorf("it says %q, want %q", got, want)
	}
}
