package display

import (
	"testing"

	gavelv1 "gavel/api/gavel/v1"
)

func TestWhyStoppedNamesTheLimitThatEndedTheRun(t *testing.T) {
	for limitMillis, want := range map[int64]string{
		240_000: "the command was expected to take only 1m",
		99_980:  "the maximum price of 2 credits pays for no longer run",
	} {
		b := &gavelv1.Build{Lane: "spot", LimitMillis: limitMillis, MaximumPrice: 2_000_000, Size: &gavelv1.Size{Millis: 60_000}}
		if got := WhyStopped(b); got != want {
			t.Errorf("after %d ms: got %q, want %q", limitMillis, got, want)
		}
	}
}
