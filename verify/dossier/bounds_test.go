//go:build linux

package dossier_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"gavel/internal/testkit/longtest"
	"gavel/verify/dossier"
)

// The bundles beside a bundle are held in memory, so their total size is limited, not only that of
// each.
func TestBundlesBesideAreBoundedTogether(t *testing.T) {
	longtest.Slow(t)
	dir := t.TempDir()
	bundle := filepath.Join(dir, dossier.FileSummary)
	check(t, os.WriteFile(bundle, []byte("{}"), 0o644))
	for i := range 5 {
		name := filepath.Join(dir, fmt.Sprint(i)+dossier.BundleSuffix)
		check(t, os.WriteFile(name, nil, 0o644))
		check(t, os.Truncate(name, 60<<20)) // no block of it is on the disk
	}
	if _, _, err := dossier.Load(bundle, dir); err == nil || !strings.Contains(err.Error(), "bytes in total") {
		t.Errorf("got %v", err)
	}
}
