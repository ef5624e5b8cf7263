package worker

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/base/retry"
	"gavel/raftfsm/build"
	"gavel/sandbox"
	"gavel/worker/engine"
)

// loadedMachine has as many idle processors as a test sets.
type loadedMachine struct {
	mu      sync.Mutex
	spare   float64
	since   time.Time
	idle    time.Duration
	unknown error
}

func (m *loadedMachine) FreeBytes() (int64, error) { return 1 << 40, nil }

func (m *loadedMachine) Idle() (time.Duration, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.idle + time.Duration(m.spare*float64(time.Since(m.since))), m.unknown
}

func (m *loadedMachine) set(spare float64) {
	idle, _ := m.Idle()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.spare, m.since, m.idle = spare, time.Now(), idle
}

// idleBench is a worker with one slot on two processors, in a bubble. Its builds are shifts whose rows take a second.
type idleBench struct {
	*bench
	t        *testing.T
	ctx      context.Context // ends if a rebuild never gets its turn
	shop     executor
	machine  *loadedMachine
	begun    time.Time
	serving  sync.WaitGroup
	deferred deferrals
	listed   []*gavelv1.Lease

	mu   sync.Mutex
	rows map[build.ID][]string // by lease: the second in which each row began, and "low" if it yielded
}

func withIdleBench(t *testing.T, rows int, test func(b *idleBench)) {
	outside := newBench(t, nil)
	synctest.Test(t, func(t *testing.T) {
		b := &idleBench{bench: outside, t: t, shop: *outside.w.executor, machine: &loadedMachine{since: time.Now()}, begun: time.Now(), rows: map[build.ID][]string{}}
		w := &b.shop
		w.slots, w.neighbours = newSlots(1), newNeighbours(1, 0)
		w.idle = newIdleTime(b.machine, w.slots, 1)
		w.idle.processors = 2
		w.jobRunner = runnerFunc(func(ctx context.Context, j *Job) (*Product, error) {
			heard := j.Begin(ctx)
			for range rows {
				j.idle.pause()
				row := fmt.Sprint(int(time.Since(b.begun).Seconds()))
				if j.idle != nil && j.idle.low.Err() == nil {
					row += " low"
				}
				b.mu.Lock()
				b.rows[j.Lease] = append(b.rows[j.Lease], row)
				b.mu.Unlock()
				if !retry.Pause(ctx, time.Second) {
					return nil, ctx.Err()
				}
			}
			p := &Product{Action: b.action, Manifest: &build.Manifest{Status: build.StatusExited}}
			return p, errors.Join(engine.ClearDir(j.Outputs()), heard())
		})
		var cancel context.CancelFunc
		b.ctx, cancel = context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		test(b)
	})
}

// assign has the worker serve a validator's assignment.
func (b *idleBench) assign(name string, deferred bool) {
	m := b.assignment(name, false)
	m.Deferred, m.LeaseMillis, m.LeaseUntilMillis = deferred, 5000, 5000
	b.listed = append(b.listed, m)
	b.deferred = b.deferred.follow(b.listed)
	l := b.parsed(m)
	l.due = b.deferred[l.id].due
	b.serving.Go(func() {
		if err := b.shop.serve(b.ctx, l); err != nil {
			b.t.Error(err)
		}
	})
	synctest.Wait()
}

// allDue makes all assignments ordinary ones.
func (b *idleBench) allDue() { b.listed, b.deferred = nil, b.deferred.follow(nil) }

// want waits for all assignments, and compares when the rows of one began.
func (b *idleBench) want(name, rows string) {
	b.t.Helper()
	b.serving.Wait()
	if got := fmt.Sprintf("%q", b.rows[id(name)]); got != rows {
		b.t.Errorf("the rows of %s began at %s, want %s", name, got, rows)
	}
	if len(b.shop.idle.turns) > 0 || b.shop.slots.busy.Load() > 0 {
		b.t.Error("a turn or a slot is still taken")
	}
}

func (b *idleBench) wantSent(kind build.Type, n int) {
	b.t.Helper()
	if got := len(b.farm.of(kind)); got != n {
		b.t.Errorf("%d commands of type %v were sent, want %d", got, kind, n)
	}
}

func TestRebuildsWaitForAnIdleMachine(t *testing.T) {
	withIdleBench(t, 1, func(b *idleBench) {
		b.assign("first", true)
		b.assign("second", true)
		for range 100 { // a chain: one processor is idle, and both in the gaps
			b.machine.set(1)
			time.Sleep(90 * time.Millisecond)
			b.machine.set(2)
			time.Sleep(10 * time.Millisecond)
		}
		time.Sleep(time.Second / 2)
		b.machine.set(0) // another worker of the machine has first runs now
		time.Sleep(2500 * time.Millisecond)
		b.machine.set(2)
		b.want("first", `["10 low"]`)
		b.want("second", `["13 low"]`)
		b.wantSent(build.TypeCommit, 2)
		b.wantSent(build.TypeStart, 0)
		b.wantSent(build.TypeHeartbeat, 0)
	})
}

func TestRebuildsUseAMachineThatIsNeverQuiteIdle(t *testing.T) {
	withIdleBench(t, 1, func(b *idleBench) {
		b.machine.set(0.6)
		b.assign("rebuild", true)
		b.want("rebuild", `["15 low"]`)
	})
}

func TestRebuildsGoByTheSlotsWhereIdleTimeIsUnknown(t *testing.T) {
	withIdleBench(t, 2, func(b *idleBench) {
		b.machine.unknown = errors.New("some of the processors")
		b.assign("ordinary", false)
		b.assign("rebuild", true)
		b.want("rebuild", `["2 low" "3 low"]`)
	})
}

func TestRebuildPausesForOtherWork(t *testing.T) {
	withIdleBench(t, 3, func(b *idleBench) {
		b.machine.set(2)
		b.assign("rebuild", true)
		time.Sleep(time.Second)
		b.machine.set(0)
		b.assign("ordinary", false)
		time.Sleep(7 * time.Second)
		b.machine.set(2)
		b.want("ordinary", `["1" "2" "3"]`)
		b.want("rebuild", `["0 low" "8 low" "9 low"]`)
	})
}

func TestDueRebuildKeepsItsWork(t *testing.T) {
	withIdleBench(t, 4, func(b *idleBench) {
		b.machine.set(2)
		b.assign("running", true)
		b.assign("waiting", true)
		time.Sleep(time.Second)
		b.machine.set(0)
		b.assign("ordinary", false)
		time.Sleep(2500 * time.Millisecond)
		b.listed = b.listed[1:]
		b.deferred = b.deferred.follow(b.listed)
		time.Sleep(7 * time.Second)
		b.allDue()
		b.want("running", `["0 low" "3 low" "4 low" "5"]`)
		b.want("waiting", `["10" "11" "12" "13"]`)
		b.wantSent(build.TypeStart, 3)
		b.wantSent(build.TypeHeartbeat, 2+1+2)
	})
}

func TestRebuildsLeaveMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		each := sandbox.DefaultLimits.MemoryBytes
		m, _ := newMemory(2*each, 1)
		turn := func() *idleTurn {
			low, raise := context.WithCancel(t.Context())
			return &idleTurn{low: low, patient: low, raise: raise}
		}
		first, second := turn(), turn()
		release, _ := m.takeFor(t.Context(), first, each)
		secondHas := make(chan func())
		go func() {
			release, _ := m.takeFor(t.Context(), second, each)
			secondHas <- release
		}()
		synctest.Wait()
		leave, err := m.takeFor(t.Context(), nil, each) // the bubble fails if this waits
		if err != nil || first.low.Err() != nil {
			t.Fatal("a first run that fits has raised a rebuild", err)
		}
		leave()
		go func() {
			<-first.low.Done()
			release()
		}()
		leave, _ = m.takeFor(t.Context(), nil, 2*each)
		leave()
		(<-secondHas)()
	})
}

func TestTimeLimitLeavesOutTheWaitForAProcessor(t *testing.T) {
	for name, c := range map[string]struct {
		spare         float64 // share of the processors
		low, timesOut time.Duration
	}{"starved": {0, time.Hour, time.Hour + time.Minute}, "on an idle machine": {1, time.Hour, time.Minute}, "raised early": {0, time.Second, 61 * time.Second}} {
		synctest.Test(t, func(t *testing.T) {
			n, begun := newNeighbours(1, 0), time.Now()
			n.machine = &loadedMachine{spare: c.spare * float64(newIdleTime(nil, nil, 0).processors), since: begun}
			low, raise := context.WithTimeout(t.Context(), c.low)
			defer raise()
			r := &fakeRunner{run: func(_ context.Context, s sandbox.Spec) (sandbox.Result, error) {
				over := make(chan struct{})
				defer s.AtTimeLimit(func() { close(over) })()
				<-over
				return sandbox.Result{}, nil
			}}
			_, _ = yieldingRunner{timeExtendingRunner{r, n}, low}.Run(t.Context(), sandbox.Spec{Limits: sandbox.Limits{TimeMillis: 60_000}})
			if took := time.Since(begun); took != c.timesOut {
				t.Errorf("%s: the limit came after %v, want %v", name, took, c.timesOut)
			}
		})
	}
}
