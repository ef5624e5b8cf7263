package retry_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"gavel/internal/base/retry"
)

// The clock of these tests is synctest's, so times are exact and cost nothing.

func TestWhatEndsAPause(t *testing.T) {
	const s, never = time.Second, time.Hour
	for name, c := range map[string]struct {
		pause, wake, end, want time.Duration
		goesOn                 bool
	}{
		"its time":                 {3 * s, never, never, 3 * s, true},
		"a wake":                   {3 * s, s, never, s, true},
		"its context":              {3 * s, never, 2 * s, 2 * s, false},
		"no time":                  {-s, never, never, 0, true},
		"no time, and it is ended": {0, never, 0, 0, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), c.end)
			defer cancel()
			wake, began := make(chan struct{}), time.Now()
			defer time.AfterFunc(c.wake, func() { close(wake) }).Stop()
			if got := retry.PauseOr(ctx, c.pause, wake); got != c.goesOn || time.Since(began) != c.want {
				t.Errorf("%s: %v after %v, want %v after %v", name, got, time.Since(began), c.goesOn, c.want)
			}
		})
	}
}

func TestBackoffDoublesUpToItsMost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		b := retry.Backoff{First: time.Second, Most: 5 * time.Second}
		for range 2 {
			for i, want := range []time.Duration{1, 2, 4, 5, 5} {
				if began := time.Now(); !b.Pause(ctx) || time.Since(began) != want*time.Second {
					t.Errorf("pause %d took %v, want %v", i, time.Since(began), want*time.Second)
				}
			}
			b.Reset()
		}
		cancel()
		if b.Pause(ctx) {
			t.Error("it goes on after its context has ended")
		}
	})
}

func TestNextCountsAsAPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := retry.Backoff{First: time.Second, Most: time.Minute}
		began := time.Now()
		first := b.Next()
		b.Pause(t.Context())
		third := b.Next()
		if first != time.Second || time.Since(began) != 2*time.Second || third != 4*time.Second {
			t.Errorf("the pauses are %v, %v and %v, want 1s, 2s and 4s", first, time.Since(began), third)
		}
	})
}
