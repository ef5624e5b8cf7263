package detect

import (
	"path/filepath"
	"testing"

	"gavel/internal/testkit/files"
)

// gavel init said that no image is needed for a project that wants a newer backend than the machine has.
func TestTheVersionOfAModule(t *testing.T) {
	dir := t.TempDir()
	files.Write(t, dir, map[string]string{"setuptools-66.1.1.egg-info/x": "", "setuptools_scm-7.1.0.dist-info/x": "", "poetry_core-1.4.0.dist-info/x": "", "poetry-9.dist-info/x": ""})
	for module, want := range map[string]string{"setuptools": "66.1.1", "setuptools_scm": "7.1.0", "poetry": "1.4.0", "wheel": ""} {
		if got := versionOf(t.Context(), Tool{Program: module, Version: "1"}, filepath.Join(dir, module)); got != want {
			t.Errorf("%s has version %q, want %q", module, got, want)
		}
	}
}
