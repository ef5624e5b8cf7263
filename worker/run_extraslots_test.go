package worker

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"gavel/internal/base/retry"
	"gavel/raftfsm/build"
	"gavel/sandbox"
	"gavel/worker/engine"
)

// fakeMachine has the free memory and the idle time that a test sets.
type fakeMachine struct {
	free int64
	mu   sync.Mutex
	idle time.Duration
}

func (m *fakeMachine) FreeBytes() (int64, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.free, nil
}

func (m *fakeMachine) setFree(bytes int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.free = bytes
}

func (m *fakeMachine) Idle() (time.Duration, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.idle, nil
}

// A quick build once waited for a long one while other machines were idle, because the
// machine with the long one was drawn to validate it. Now it is built in an extra slot. If
// it is not quick, it is stopped there and built again in the slot. If the slot becomes
// free meanwhile, it continues in the slot. Builds won in an auction wait for a slot, and
// so do those that take the time of several builds, and all if there is no extra slot or no
// room.
func TestExtraSlotsBesideASlot(t *testing.T) {
	const long = time.Minute
	for name, c := range map[string]struct {
		first, second time.Duration // how long each takes alone
		builder       bool
		vary          build.Dimensions
		change        func(*neighbourTracker)
		runs          int32
		done, all     time.Duration // when the second is committed to, and both are
	}{
		"quick":           {first: long, second: time.Second, runs: 2, done: time.Second, all: long},
		"not quick":       {first: long, second: 20 * time.Second, runs: 3, done: long + 20*time.Second, all: long + 20*time.Second},
		"slot in between": {first: 5 * time.Second, second: 20 * time.Second, runs: 2, done: 20 * time.Second, all: 20 * time.Second},
		"won":             {first: long, second: time.Second, builder: true, runs: 2, done: long + time.Second, all: long + time.Second},
		"varied":          {first: long, second: time.Second, vary: build.VaryPath, runs: 2, done: long + time.Second, all: long + time.Second},
		"none wanted":     {first: long, second: time.Second, change: func(n *neighbourTracker) { n.extraSlots = 0 }, runs: 2, done: long + time.Second, all: long + time.Second},
		"little memory":   {first: long, second: time.Second, change: func(n *neighbourTracker) { n.machine = &fakeMachine{free: 1 << 30} }, runs: 2, done: time.Second, all: long},
		"no memory":       {first: long, second: time.Second, change: func(n *neighbourTracker) { n.machine = &fakeMachine{free: 1 << 24} }, runs: 2, done: long + time.Second, all: long + time.Second},
		"paid by time":    {first: long, second: time.Second, change: func(n *neighbourTracker) { n.refuseExtraSlots(true) }, runs: 2, done: long + time.Second, all: long + time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t, nil)
			first, second := b.parsed(b.assignment("first", false)), b.parsed(b.assignment("second", c.builder))
			first.timeoutMillis, second.timeoutMillis = 3000, 3000
			second.vary, second.again = c.vary, c.builder // a recheck shows no log
			var runs atomic.Int32
			synctest.Test(t, func(t *testing.T) {
				w := *b.w.executor
				w.slots, w.neighbours = newSlots(1), newNeighbours(1, 1) // of this bubble
				w.neighbours.machine = &fakeMachine{free: 1 << 40}
				if c.change != nil {
					c.change(w.neighbours)
				}
				w.jobRunner = runnerFunc(func(ctx context.Context, j *Job) (*Product, error) {
					runs.Add(1)
					heard := j.Begin(ctx)
					takes := c.second
					if j.Lease == first.id {
						takes = c.first
					}
					if !retry.Pause(ctx, takes) {
						return nil, ctx.Err()
					}
					p := &Product{Action: b.action, Manifest: &build.Manifest{Status: build.StatusExited}, Started: time.Now(), Finished: time.Now()}
					return p, errors.Join(engine.ClearDir(j.Outputs()), heard())
				})
				begun := time.Now()
				served := make(chan error, 1)
				go func() { served <- w.serve(t.Context(), first) }()
				synctest.Wait()
				if err := w.serve(t.Context(), second); err != nil {
					t.Error(err)
				}
				about := func(what string, want time.Duration) {
					if took := time.Since(begun); took < want || took > want+time.Second/2 {
						t.Errorf("%s after %v, want %v", what, took, want)
					}
				}
				about("the second", c.done)
				if err := <-served; err != nil {
					t.Error(err)
				}
				about("both", c.all)
				if w.neighbours.extra != 0 {
					t.Error("the extra seat is still taken")
				}
			})
			if runs.Load() != c.runs || len(b.commits()) != 2 {
				t.Errorf("%d commands for %d commitments, want %d for 2", runs.Load(), len(b.commits()), c.runs)
			}
			if n := len(b.farm.of(build.TypeStart)); n != 2 {
				t.Errorf("the farm heard %d times that a build begins, want 2: a lease is bounded from then on", n)
			}
		})
	}
}

// A verdict once waited ten minutes for a validator's other build, because only quick builds ran beside it.
func TestSeatsOfAnyLengthRunBesideASlot(t *testing.T) {
	const host = 10 * time.Minute
	type seat struct {
		takes, done time.Duration
		change      func(*assignment)
	}
	timeout := extraTimeout + maxExtraLook
	for name, c := range map[string]struct {
		free  int64
		seats []seat
	}{
		"long":    {1 << 40, []seat{{2 * time.Minute, 2 * time.Minute, nil}}},
		"recheck": {1 << 40, []seat{{time.Minute, time.Minute + timeout, func(l *assignment) { l.again, l.runs = true, 3 }}}},
		"varied":  {1 << 40, []seat{{time.Minute, time.Minute + timeout, func(l *assignment) { l.vary = build.VaryPath }}}},
		"several": {1 << 40, []seat{{5 * time.Minute, 5 * time.Minute, nil}, {4 * time.Minute, 4*time.Minute + timeout, nil}, {time.Second, time.Second + timeout, nil}}},
		"memory for one": {3 << 30, []seat{
			{time.Minute, time.Minute, nil}, {time.Second, time.Second + timeout, nil}, // in a small slot
			{time.Second, time.Second + timeout, func(l *assignment) { l.allowance.memoryBytes = 1 << 28 }},
		}},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t, nil)
			synctest.Test(t, func(t *testing.T) {
				w := *b.w.executor
				w.slots, w.neighbours = newSlots(1), newNeighbours(1, defaultExtraSlots)
				w.neighbours.machine = &fakeMachine{free: c.free}
				w.neighbours.share(true)
				w.neighbours.refuseExtraSlots(true) // a metered pool no longer keeps seats out
				var takes sync.Map
				w.jobRunner = runnerFunc(func(ctx context.Context, j *Job) (*Product, error) {
					d, first := takes.LoadAndDelete(j.Lease)
					if err := j.Begin(ctx)(); err != nil || !first {
						t.Errorf("a build begins again, or cannot begin: %v", err)
						return nil, errUnfit
					}
					time.Sleep(d.(time.Duration))
					return &Product{Action: b.action, Manifest: &build.Manifest{Status: build.StatusExited}}, engine.ClearDir(j.Outputs())
				})
				var all sync.WaitGroup
				begun := time.Now()
				for i, s := range append([]seat{{host, host, nil}}, c.seats...) {
					l := b.parsed(b.assignment(fmt.Sprint(i), false))
					l.build = l.id
					if s.change != nil {
						s.change(&l)
					}
					takes.Store(l.id, s.takes)
					all.Go(func() {
						if err := w.serve(t.Context(), l); err != nil || time.Since(begun) > s.done || time.Since(begun) < s.done-maxExtraLook {
							t.Errorf("build %d ended after %v, want %v: %v", i, time.Since(begun), s.done, err)
						}
					})
					synctest.Wait()
				}
				all.Wait()
				if w.neighbours.extra != 0 || len(b.commits()) != 1+len(c.seats) {
					t.Errorf("%d extra seats are still taken, after %d commitments", w.neighbours.extra, len(b.commits()))
				}
			})
		})
	}
}

// An echo waited for the long build of a seller with 2 GiB, beside six idle workers.
func TestAShortValidationRunsInASmallSlot(t *testing.T) {
	const long, free = time.Minute, 1 << 30
	for name, c := range map[string]struct {
		host, takes time.Duration
		uses        int64
		budget      bool  // the machine has plenty of memory, but the worker's budget is taken
		left        int64 // free memory once the validation runs; 0 means unchanged
		done        time.Duration
	}{
		"short":                 {host: long, takes: time.Second, uses: free / 2, done: time.Second},
		"the budget is taken":   {host: long, takes: time.Second, uses: free, budget: true, done: time.Second},
		"too slow":              {host: long, takes: 11 * time.Second, done: long + 11*time.Second},
		"too large":             {host: long, takes: time.Second, uses: free/2 + 1, done: long + time.Second},
		"a slot is freed":       {host: time.Second, takes: 2 * time.Second, uses: free, done: 4 * time.Second},
		"the other build grows": {host: long, takes: time.Second, left: free / 8, done: long + time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t, nil)
			first, second := b.parsed(b.assignment("first", false)), b.parsed(b.assignment("second", false))
			synctest.Test(t, func(t *testing.T) {
				w, machine := *b.w.executor, &fakeMachine{free: free}
				w.slots, w.neighbours = newSlots(1), newNeighbours(1, 1)
				w.neighbours.machine = machine
				w.neighbours.share(true)
				if c.budget {
					machine.free = 1 << 40
					w.neighbours.budget, _ = newMemory(2<<30, 1)
					w.neighbours.budget.tryOrRaise(2 << 30)
				}
				w.jobRunner = runnerFunc(func(ctx context.Context, j *Job) (*Product, error) {
					j.Begin(ctx)
					takes, status := c.host, build.StatusExited
					if j.Lease == second.id {
						takes = c.takes
					}
					if j.smallBytes > 0 && c.left > 0 {
						machine.setFree(c.left)
					}
					if j.smallBytes > 0 && c.uses > j.smallBytes {
						status = build.StatusOOM
					}
					if !retry.Pause(ctx, takes) {
						return nil, ctx.Err()
					}
					return &Product{Action: b.action, Manifest: &build.Manifest{Status: status}}, engine.ClearDir(j.Outputs())
				})
				begun := time.Now()
				served := make(chan error, 1)
				go func() { served <- w.serve(t.Context(), first) }()
				synctest.Wait()
				if err := w.serve(t.Context(), second); err != nil || time.Since(begun) != c.done {
					t.Errorf("the validation ended after %v, want %v: %v", time.Since(begun), c.done, err)
				}
				if err := <-served; err != nil || w.neighbours.extra != 0 || w.neighbours.granted != 0 {
					t.Errorf("%d extra slots and %d bytes are still taken: %v", w.neighbours.extra, w.neighbours.granted, err)
				}
			})
			if len(b.commits()) != 2 {
				t.Errorf("the worker has sent %d commitments, want 2", len(b.commits()))
			}
		})
	}
}

// killingRunner is a sandbox whose commands use so many bytes of memory.
type killingRunner struct {
	sandbox.Runner
	uses int64
}

func (r killingRunner) Run(_ context.Context, s sandbox.Spec) (sandbox.Result, error) {
	if r.uses > s.Limits.Memory() {
		return sandbox.Result{Status: sandbox.OOM}, nil
	}
	return sandbox.Result{Status: sandbox.Exited}, nil
}

// One stopped row of a shift would otherwise be committed with the other rows.
func TestAStopInASmallSlotIsNoResult(t *testing.T) {
	for uses, want := range map[int64]error{1 << 28: nil, 1<<28 + 1: errSmallSlot} {
		if _, err := (smallRunner{killingRunner{uses: uses}, 1 << 28}).Run(t.Context(), sandbox.Spec{Limits: sandbox.DefaultLimits}); !errors.Is(err, want) {
			t.Errorf("%d bytes: got %v, want %v", uses, err, want)
		}
	}
}
