package newfarm

import (
	"testing"

	"gavel/internal/base/dataformat"
	"gavel/internal/farmdir"
)

// gavel up marks a directory before it makes the farm. If it dies between the two, the next one goes on.
func TestADirectoryWithOnlyTheMarkIsNew(t *testing.T) {
	dir := t.TempDir()
	if err := dataformat.Mark(dir); err != nil {
		t.Fatal(err)
	}
	if err := CheckNew(farmdir.Dir(dir)); err != nil {
		t.Error(err)
	}
}
