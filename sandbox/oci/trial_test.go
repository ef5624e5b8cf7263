//go:build linux

package oci

import (
	"errors"
	"os"
	"testing"

	"gavel/sandbox"
)

func TestTrialNoticesABrokenSandbox(t *testing.T) {
	needRuntimes(t)
	r := newRunner(t, "crun")
	defer r.Close()
	if err := r.Try(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := os.RemoveAll(r.skeletonPath()); err != nil {
		t.Fatal(err)
	}
	if err := r.Try(t.Context()); !errors.Is(err, sandbox.ErrUnavailable) {
		t.Errorf("without the init program: %v", err)
	}
}
