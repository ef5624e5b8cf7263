package worker

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"gavel/internal/base/retry"
)

// A duty is tried until it succeeds, again after a while if it is still asked
// for, never twice at once, and not at all once it is not.
func TestDuties(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDuties(slog.New(slog.DiscardHandler), func() {})
		var runs, active atomic.Int64
		fail := true
		asked := []duty{{key: dutyKey{kind: dutyReveal}, run: func(ctx context.Context) error {
			if active.Add(1) > 1 {
				t.Error("two at once")
			}
			defer active.Add(-1)
			runs.Add(1)
			if !retry.Pause(ctx, time.Second) {
				return ctx.Err()
			}
			if fail {
				return errors.New("not yet")
			}
			return nil
		}}}
		follow := func(ds []duty, after time.Duration) time.Duration {
			time.Sleep(after)
			synctest.Wait()
			next := d.follow(t.Context(), ds)
			synctest.Wait()
			return next
		}
		check := func(want int64, what string) {
			t.Helper()
			if runs.Load() != want {
				t.Errorf("%s: run %d times, want %d", what, runs.Load(), want)
			}
		}
		follow(asked, 0)
		follow(asked, 500*time.Millisecond)
		check(1, "under way")
		if next := follow(asked, 600*time.Millisecond); next <= 0 || next > retryFirst {
			t.Errorf("next try in %v", next)
		}
		check(1, "failed, waits")
		fail = false
		follow(asked, retryFirst)
		check(2, "tried again")
		follow(asked, 2*time.Second)
		check(2, "done")
		follow(asked, repeatAfter)
		check(3, "still asked for")
		follow(nil, 0) // cancelled while it runs
		follow(asked, 0)
		check(4, "asked for anew")
		follow(nil, 0)
		d.wait()
		if len(d.tasks) != 0 {
			t.Errorf("%d tasks are remembered", len(d.tasks))
		}
	})
}
