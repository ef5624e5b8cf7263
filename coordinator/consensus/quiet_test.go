package consensus

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"gavel/coordinator/farmclock"
	"gavel/internal/testkit/audittest"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// unbonding lets a ticker drive a real state machine in which stake is being withdrawn. It returns how many leaves
// the log has gained when play ends. paid says whether the stake is back.
func unbonding(t *testing.T, rules build.Rules, takes time.Duration, play func(b *tickBench, paid func() bool)) (leaves uint64) {
	w, worker, err := audittest.NewUnbonding(rules, takes)
	if err != nil {
		t.Fatal(err)
	}
	var mu sync.Mutex
	before := w.State().Evidence().Items
	due := func() (time.Duration, bool) {
		mu.Lock()
		defer mu.Unlock()
		return farmclock.Due(w.State())
	}
	runTicker(t, func(b *tickBench) {
		b.ticker.pending = func() bool { _, pending := due(); return pending }
		b.ticker.due = func() time.Duration { left, _ := due(); return left }
		b.ticker.propose = func(tick build.Tick) error {
			mu.Lock()
			defer mu.Unlock()
			var entry []build.Command
			for _, part := range splitTick(tick) {
				entry = append(entry, build.Command{Version: build.Version, Type: build.TypeTick, Payload: wire.Encode(&part)})
			}
			for _, out := range w.Send(entry...) {
				if out.Code != build.Done {
					t.Errorf("a tick of %d ms: %s", tick.ElapsedMillis, out.Detail)
				}
			}
			return nil
		}
		b.ticker.flush = func(context.Context) { _ = b.ticker.propose(b.ticker.nextTick(false)) }
		play(b, func() bool {
			mu.Lock()
			defer mu.Unlock()
			left, _ := w.State().Unbonding(worker)
			return left == 0
		})
	})
	return w.State().Evidence().Items - before
}

// One withdrawal kept the leader ticking twice a second, which added 70,000 leaves to the log.
func TestAnIdleWeekAddsFewLeaves(t *testing.T) {
	const week = 7 * 24 * time.Hour
	leaves := unbonding(t, build.NewestRules, week, func(b *tickBench, paid func() bool) {
		b.leading <- true
		pass(week - time.Millisecond)
		if paid() {
			t.Error("the stake is paid early")
		}
		pass(time.Millisecond)
		if !paid() {
			t.Error("the stake is not paid on time")
		}
		pass(time.Hour)
	})
	t.Logf("an idle week adds %d leaves", leaves)
	if leaves > 100 {
		t.Error("want at most 100")
	}
}

// A coordinator of an earlier release reports only the written time, so that time must not lag.
func TestUnderRules10AWithdrawalTicksTwiceASecond(t *testing.T) {
	unbonding(t, build.RulesTolerant, time.Hour, func(b *tickBench, _ func() bool) {
		var ticks atomic.Int64
		propose := b.ticker.propose
		b.ticker.propose = func(tick build.Tick) error {
			ticks.Add(1)
			if tick.ElapsedMillis > 500 {
				t.Errorf("a tick adds %d ms", tick.ElapsedMillis)
			}
			return propose(tick)
		}
		b.leading <- true
		pass(time.Minute)
		before := ticks.Load()
		pass(time.Minute)
		if ticks.Load()-before != 120 {
			t.Errorf("%d ticks in a minute, want 120", ticks.Load()-before)
		}
	})
}

func TestALeaderThatCrashesOftenLosesAtMostHalf(t *testing.T) {
	for _, life := range []time.Duration{time.Minute, 4 * time.Minute, 17 * time.Minute} {
		unbonding(t, build.NewestRules, time.Hour, func(b *tickBench, paid func() bool) {
			for led := time.Duration(0); !paid(); {
				if led > 2*time.Hour+life {
					t.Fatalf("leaders that live for %v have not paid after %v", life, led)
				}
				b.leading <- true
				pass(life)
				b.leading <- false
				if led += life; led < time.Hour && paid() {
					t.Fatalf("leaders that live for %v have paid after %v", life, led)
				}
				pass(time.Hour)
			}
		})
	}
}

func TestAStoppedLeaderCountsASecondOfAQuietTime(t *testing.T) {
	runTicker(t, func(b *tickBench) {
		b.ticker.due = func() time.Duration { return time.Hour }
		b.leading <- true
		b.set(true)
		pass(5 * time.Second)
		b.take()
		b.ticker.mu.Lock()
		b.ticker.last = b.ticker.last.Add(-24 * time.Hour)
		b.ticker.mu.Unlock()
		pass(time.Second)
		want(t, b, "after a day in which the process was stopped", 6000)
	})
}
