package diskbudget

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// A damaged engine that was set aside filled the budget, so the node refused the copies that replace it.
func TestADamagedEngineDoesNotCount(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"damaged", "images"} {
		if err := errors.Join(os.Mkdir(filepath.Join(dir, name), 0o700), os.WriteFile(filepath.Join(dir, name, "file"), make([]byte, 1<<20), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	if bytes, err := measure(t.Context(), dir, 1); err != nil || bytes >= 2<<20 {
		t.Errorf("%d bytes count: %v", bytes, err)
	}
}
