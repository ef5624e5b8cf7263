//go:build linux

package proof

import (
	"path/filepath"
	"strings"
	"testing"
)

// If the sandbox or the directories could not be made, a rebuild once ended in a panic and did
// not give the reason.
func TestRebuildThatCannotBeginSaysWhy(t *testing.T) {
	missing := filepath.Join(t.TempDir(), "missing", "file")
	for says, f := range map[string]LocalFlags{
		"writing the log":              {Sandbox: "native", log: missing},
		"creating a work directory":    {Sandbox: "native", work: "/dev/null"},
		"starting the oci sandbox":     {Sandbox: "oci", runtime: missing},
		`--sandbox "chroot": want one`: {Sandbox: "chroot"},
	} {
		if b, err := f.Open(t.Context()); b != nil || err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("want an error of %q, got %v", says, err)
		}
	}
}
