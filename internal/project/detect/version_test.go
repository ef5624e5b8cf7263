package detect

import (
	"path/filepath"
	"testing"

	"gavel/internal/testkit/files"
)

// Debian's Bazel prints "no_version", and so seemed new enough for every workspace.
func TestDebiansBazelHasItsVersionInItsName(t *testing.T) {
	dir := t.TempDir()
	files.Write(t, dir, map[string]string{"bazel": "", "bazel-4": ""})
	if got := versionOf(t.Context(), tool("bazel", "7"), filepath.Join(dir, "bazel")); got != "4" {
		t.Errorf("the version is %q", got)
	}
}
