package process

import (
	"errors"
	"os"
	"testing"

	"gavel/sandbox"
)

func TestTrialNoticesABrokenSandbox(t *testing.T) {
	r, temporary := newRunner(t), t.TempDir()
	r.prefix = temporary + "/build-"
	if err := r.Try(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(temporary); err != nil { // it fails if the trial has left a file
		t.Fatal(err)
	}
	if err := r.Try(t.Context()); !errors.Is(err, sandbox.ErrUnavailable) {
		t.Errorf("without a temporary directory: %v", err)
	}
}
