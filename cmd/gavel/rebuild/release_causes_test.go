//go:build linux

package rebuild

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gavel/cmd/gavel/cli"
	"gavel/internal/testkit/files"
	"gavel/internal/testkit/prooftest"
	"gavel/verify/diff"
)

// A rebuild on the next day said "differs", and named no cause.
func TestADifferenceHasItsCause(t *testing.T) {
	const then, now = "built on 2026-03-01\n", "built on 2026-03-02\n"
	released := prooftest.Files{"in-folder": then, "named": "x " + then, "replaced": "y " + then, "same": "same", "gone": "gone"}
	rebuilt := prooftest.Files{"in-folder": now, "named": "x " + now, "replaced": "y " + now, "same": "same"}
	folder, out := t.TempDir(), t.TempDir()
	files.Write(t, folder, map[string]string{"in-folder": then, "renamed": "x " + then, "replaced": "z " + then})
	files.Write(t, out, rebuilt)
	r := &Rebuilt{}
	err := r.explain(t.Context(), sides{
		dir: "sub", released: prooftest.Manifest(released, 0), rebuilt: prooftest.Manifest(rebuilt, 0), rebuiltIn: out,
		places: func(p string) []string {
			return []string{filepath.Join(folder, p), folder, filepath.Join(folder, "renamed")}
		},
	})
	if err != nil || len(r.Diff.Differences) != 2 || !slices.Equal(r.Diff.Causes, []diff.Cause{diff.Timestamp}) || !slices.Equal(r.NotAtHand, []string{"sub/replaced"}) {
		t.Fatalf("%+v, %+v, %v", r, r.Diff, err)
	}
	var shown strings.Builder
	r.showCauses(&cli.Terminal{Out: &shown})
	for _, want := range []string{"sub/named", "timestamp", "2026-03-01", "unknown for sub/replaced"} {
		if !strings.Contains(shown.String(), want) {
			t.Errorf("no %q in\n%s", want, &shown)
		}
	}
}
