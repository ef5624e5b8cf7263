//go:build linux

package docker

import (
	"errors"
	"slices"
	"syscall"
	"testing"

	"gavel/internal/testkit/faults"
)

func TestEngineWithFewInodes(t *testing.T) {
	needEngine(t)
	_, r := startManifestEngine(t)
	r.dataDir = faults.DiskWithInodes(t, 800)
	for _, c := range []struct {
		word   string
		free   int64
		images int
	}{{"first", 700, 1}, {"second", 700, 2}, {"third", 150, 1}} {
		faults.LeaveInodes(t, r.dataDir, c.free)
		root, err := r.TakeImage(t.Context(), smallImage(t, c.word))
		if err := errors.Join(err, r.Ping(t.Context())); err != nil {
			t.Fatal(err)
		}
		if roots, err := r.Roots(t.Context()); err != nil || len(roots) != c.images || !slices.Contains(roots, root) {
			t.Errorf("%+v: roots %q, %v", c, roots, err)
		}
	}
	faults.LeaveInodes(t, r.dataDir, 50)
	if err := r.Ping(t.Context()); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("with a full disk: %v", err)
	}
}
