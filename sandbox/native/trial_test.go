package native

import (
	"errors"
	"os"
	"testing"

	"gavel/sandbox"
)

func TestTrialNoticesABrokenSandbox(t *testing.T) {
	r := newRunner(t)
	if err := r.Try(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := os.RemoveAll(r.dir); err != nil {
		t.Fatal(err)
	}
	if err := r.Try(t.Context()); !errors.Is(err, sandbox.ErrUnavailable) {
		t.Errorf("without its directory: %v", err)
	}
}
