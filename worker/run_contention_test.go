package worker

import (
	"context"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"gavel/internal/base/retry"
	"gavel/sandbox"
)

// A command's time limit grows by exactly the time that it lost to others.
func TestTimeLimitGrowsByWhatIsLost(t *testing.T) {
	const limit = 2 * time.Minute
	for name, c := range map[string]struct {
		beside, idle time.Duration // how long another ran, and a processor was idle meanwhile
		takes        time.Duration
		want         sandbox.Status
	}{
		"alone, in time":        {0, 0, limit - time.Nanosecond, sandbox.Exited},
		"alone, too long":       {0, 0, limit + time.Second, sandbox.Timeout},
		"alone, for ever":       {0, 0, time.Hour, sandbox.Timeout},
		"held up":               {10 * time.Second, 0, limit + 9*time.Second, sandbox.Exited},
		"held up, too long":     {10 * time.Second, 0, limit + 11*time.Second, sandbox.Timeout},
		"beside, not held up":   {10 * time.Second, 10 * time.Second, limit + time.Second, sandbox.Timeout},
		"half of it was idle":   {10 * time.Second, 5 * time.Second, limit + 4*time.Second, sandbox.Exited},
		"held up, and for ever": {10 * time.Second, 0, time.Hour, sandbox.Timeout},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := &fakeMachine{free: 1 << 40}
				n := newNeighbours(1, 1)
				n.machine = m
				r := &fakeRunner{run: func(ctx context.Context, s sandbox.Spec) (sandbox.Result, error) {
					over := make(chan struct{})
					defer s.AtTimeLimit(func() { close(over) })()
					select {
					case <-time.After(c.takes):
						return sandbox.Result{Status: sandbox.Exited}, nil
					case <-over:
						return sandbox.Result{Status: sandbox.Timeout}, nil
					}
				}}
				go func() {
					if !retry.Pause(t.Context(), time.Second) || c.beside == 0 {
						return
					}
					leave, maximum := n.extraSlot(sandbox.Limits{}, extraTimeout, true)
					if leave == nil || maximum != maxExtra {
						t.Errorf("no extra seat for %v", maximum)
						return
					}
					retry.Pause(t.Context(), c.beside)
					m.mu.Lock()
					m.idle += c.idle * time.Duration(runtime.NumCPU())
					m.mu.Unlock()
					leave()
				}()
				begun := time.Now()
				res, err := timeExtendingRunner{r, n}.Run(t.Context(), sandbox.Spec{Limits: sandbox.Limits{TimeMillis: limit.Milliseconds()}})
				if err != nil || res.Status != c.want {
					t.Errorf("status %v, %v, want %v", res.Status, err, c.want)
				}
				if took := time.Since(begun); took > limit+c.beside {
					t.Errorf("it ran for %v", took)
				}
			})
		})
	}
}

// However many quick builds come, a build loses no more time than its assignment allows
// for. If its time limit is short, none runs beside it.
func TestExtraSlotsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNeighbours(1, 2)
		n.machine = &fakeMachine{free: 1 << 40}
		host := n.begin(sandbox.Limits{}, maxLost)
		var shared time.Duration
		for {
			leave, maximum := n.extraSlot(sandbox.Limits{}, extraTimeout, true)
			if leave == nil {
				break
			}
			second, _ := n.extraSlot(sandbox.Limits{}, extraTimeout, true)
			if third, _ := n.extraSlot(sandbox.Limits{}, extraTimeout, true); second == nil || third != nil {
				t.Fatal("not two extra seats")
			}
			time.Sleep(maximum)
			shared += maximum
			leave()
			second()
		}
		if lost := host.lost(); lost != shared || lost > maxLost || lost < maxLost-extraLeast {
			t.Errorf("lost %v in %v, want at most %v", lost, shared, maxLost)
		}
		host.end()
		short := n.begin(sandbox.Limits{}, 0)
		if leave, _ := n.extraSlot(sandbox.Limits{}, extraTimeout, true); leave != nil {
			t.Error("an extra seat beside a build that has no time to lose")
		}
		short.end()
		if leave, _ := n.extraSlot(sandbox.Limits{}, extraTimeout, true); leave == nil {
			t.Error("no extra seat when they have ended")
		}
	})
}

// Beside two seats on a full machine a command has a third of the time. It is not stopped before it has had its
// limit, and not later either, because the farm's bound grows by no more.
func TestSharedTimeLimitGrowsByTheOthersPart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNeighbours(1, 2)
		n.machine = &fakeMachine{free: 1 << 40}
		n.share(true)
		for range 2 {
			if leave, maximum := n.extraSlot(sandbox.Limits{}, extraTimeout, true); leave == nil || maximum != 0 {
				t.Fatalf("no extra seat without an end, but %v", maximum)
			}
		}
		r := &fakeRunner{run: func(_ context.Context, s sandbox.Spec) (sandbox.Result, error) {
			over := make(chan struct{})
			defer s.AtTimeLimit(func() { close(over) })()
			<-over
			return sandbox.Result{Status: sandbox.Timeout}, nil
		}}
		begun := time.Now()
		_, err := timeExtendingRunner{r, n}.Run(t.Context(), sandbox.Spec{Limits: sandbox.Limits{TimeMillis: 100_000}})
		if took := time.Since(begun).Round(time.Second); err != nil || took != 300*time.Second {
			t.Errorf("stopped after %v, want 300 s: %v", took, err)
		}
	})
}
