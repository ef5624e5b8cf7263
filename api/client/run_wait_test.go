package client

import (
	"context"
	"errors"
	"testing"
	"time"
)

// A wait whose time is over says so, also if its stream was cut off a moment earlier.
func TestCutOff(t *testing.T) {
	over, cut := errors.New("time is over"), errors.New("stream terminated")
	soon, cancel := context.WithTimeoutCause(t.Context(), 10*time.Millisecond, over)
	defer cancel()
	if err := timeoutCause(soon, cut); !errors.Is(err, over) {
		t.Errorf("at the deadline: %v", err)
	}
	later, cancel := context.WithTimeoutCause(t.Context(), time.Hour, over)
	defer cancel()
	if err := timeoutCause(later, cut); !errors.Is(err, cut) {
		t.Errorf("long before the deadline: %v", err)
	}
	if err := timeoutCause(t.Context(), cut); !errors.Is(err, cut) {
		t.Errorf("without a deadline: %v", err)
	}
}
