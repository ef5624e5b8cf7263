package worker

import (
	"context"
	"strings"
	"testing"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/sandbox"
)

// taking is a command that says that it ran so long, and is stopped if its limit is shorter.
func taking(ran time.Duration) func(context.Context, sandbox.Spec) (sandbox.Result, error) {
	return func(_ context.Context, s sandbox.Spec) (sandbox.Result, error) {
		if limit := s.Limits.Timeout(); ran > limit {
			return sandbox.Result{Status: sandbox.Timeout, RunNanos: int64(limit), Detail: s.TimeoutDetail()}, nil
		}
		res, err := writeOutputs(s, "honest bytes")
		res.RunNanos, res.SetupNanos = int64(ran), int64(time.Second)
		return res, err
	}
}

func TestRunKeepsToItsSizeAndSaysItsTime(t *testing.T) {
	for name, c := range map[string]struct {
		rules  build.Rules
		ran    time.Duration
		millis uint32
		status build.Status
	}{
		"in time":     {build.NewestRules, 5 * time.Second, 5000, build.StatusExited},
		"at once":     {build.NewestRules, time.Microsecond, 1, build.StatusExited},
		"stopped":     {build.NewestRules, 30 * time.Second, 10_000, build.StatusTimeout},
		"older rules": {build.RuleDeclaredSize.Since() - 1, 5 * time.Second, 0, build.StatusExited},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t, nil)
			b.runner.run = func(ctx context.Context, s sandbox.Spec) (sandbox.Result, error) {
				if s.Limits.Quota() != 1500 || s.Limits.MemoryBytes != 1<<28 || s.Surroundings() != (sandbox.Spec{}).Surroundings() {
					t.Errorf("the command has the limits %+v, and sees %+v", s.Limits, s.Surroundings())
				}
				return taking(c.ran)(ctx, s)
			}
			m := b.assignment("sized", true)
			m.Rules, m.LimitMillis, m.Size = uint32(c.rules), 10_000, &gavelv1.Size{Millis: 2500, CpuMillis: 1500, MemoryBytes: 1 << 28}
			l := b.parsed(m)
			if err := b.w.executor.serve(t.Context(), l); err != nil {
				t.Fatal(err)
			}
			if o := b.opening(b.commits()[0]); o.Work.Millis != c.millis || o.Summary.Status != c.status {
				t.Errorf("%v after %d ms, want %v after %d", o.Summary.Status, o.Work.Millis, c.status, c.millis)
			}
			stopped := c.status == build.StatusTimeout
			if _, _, found, err := b.w.kept.newestResult(l.action.Sum(), b.w.class()); err != nil || found == stopped {
				t.Errorf("a finished result: %v, %v", found, err)
			}
			if text := b.printed(l); strings.Contains(text, "size that the build declares") != stopped {
				t.Errorf("the log says %q", text)
			}
		})
	}
}

// The time of a shift is the sum over its rows, also of those that ran before: as direct answers, or in the first
// run of a recheck. The limit is for all rows together.
func TestShiftSaysTheTimeOfAllRows(t *testing.T) {
	b := newAnswering(t)
	b.w.executor.jobRunner.(*sandboxRunner).rowsAtOnce = 1
	check := func(name string, each time.Duration, change func(*assignment), millis uint32, status build.Status) {
		t.Helper()
		b.runner.run = taking(each)
		l := b.parsed(b.assignment(name, true))
		l.action, l.account, l.rules = b.shift.Digest, "a", build.NewestRules
		change(&l)
		b.put(b.w.executor.serve(t.Context(), l))
		if o := b.opening(b.commits()[len(b.commits())-1]); o.Work.Millis != millis || o.Summary.Status != status {
			t.Errorf("%s: %v after %d ms, want %v after %d", name, o.Summary.Status, o.Work.Millis, status, millis)
		}
	}
	b.runner.run = taking(700 * time.Millisecond)
	b.answer("a", 0, 2)
	check("answered", time.Second, func(l *assignment) { l.answered = true }, 2400, build.StatusExited)
	check("recheck", 2*time.Second, func(l *assignment) { l.again, l.runs, l.rows.plan = true, 2, "k.k" }, 3400, build.StatusExited)
	check("stopped", time.Second, func(l *assignment) { l.allowance.millis = 2500 }, 2500, build.StatusTimeout)
	check("stopped between rows", time.Second, func(l *assignment) { l.allowance.millis = 2000 }, 2000, build.StatusTimeout)
}

// A run in a rate pool is timed by a stopwatch. Waiting never takes a shift beyond the farm's bound.
func TestWaitingEndsBeforeTheFarmsBound(t *testing.T) {
	b := newBench(t, nil)
	r := &sizedRunner{Runner: timeExtendingRunner{b.runner, newNeighbours(1, 0)}, allowance: allowance{millis: 10_000, cpuMillis: 2000},
		heldUp: func() time.Duration { return 0 }, ran: map[string]time.Duration{}}
	var limit time.Duration
	b.runner.run = func(_ context.Context, s sandbox.Spec) (sandbox.Result, error) {
		limit = s.Limits.Timeout() + s.Lost()
		if s.Started == nil {
			t.Error("nobody watches the command")
		}
		return sandbox.Result{Status: sandbox.Exited, RunNanos: int64(time.Second), CPUNanos: int64(6 * time.Second)}, nil
	}
	if res, err := r.Run(t.Context(), sandbox.Spec{}); err != nil || res.RunNanos != int64(3*time.Second) || limit != 10*time.Second {
		t.Errorf("6 s of processor time on 2 cores count as %v, with a limit of %v: %v", time.Duration(res.RunNanos), limit, err)
	}
	r.until = r.until.Add(-maxLost - 5*time.Second) // it has waited so long
	if _, err := r.Run(t.Context(), sandbox.Spec{}); err != nil || limit <= 0 || limit > 5*time.Second {
		t.Errorf("the next row has a limit of %v, want at most 5 s: %v", limit, err)
	}
}

// An action that names no CPUs has all of them in other pools, so its own timeout can come as a surprise.
func TestTimeoutNamesTheDeclaredCores(t *testing.T) {
	b := newBench(t, nil)
	b.runner.run = taking(time.Hour)
	for own, says := range map[int64]bool{0: true, 1000: false} {
		r := &sizedRunner{Runner: b.runner, allowance: allowance{cpuMillis: 1000}, ran: map[string]time.Duration{}}
		res, err := r.Run(t.Context(), sandbox.Spec{Limits: sandbox.Limits{TimeMillis: 60_000, CPUMillis: own}})
		if err != nil || strings.Contains(res.Detail, "limit of CPUs in this pool was 1:") != says {
			t.Errorf("with its own limit of %d: %q, %v", own, res.Detail, err)
		}
	}
}

// A default build ran on a worker in a container of 600 MiB, and the kernel killed the worker.
func TestACommandGetsNoMoreMemoryThanItsMachineHas(t *testing.T) {
	for maximum, want := range map[int64]int64{0: 2 << 30, 600 << 20: 472 << 20, 2 << 30: 2 << 30} {
		b := newBench(t, nil)
		b.runner.run = func(_ context.Context, s sandbox.Spec) (sandbox.Result, error) {
			if s.Limits.Memory() != want || s.Limits.MemoryBytes != 2<<30 {
				t.Errorf("a machine with %d bytes gives the command %+v, want a stop at %d", maximum, s.Limits, want)
			}
			return sandbox.Result{Status: sandbox.OOM}, nil
		}
		r := &sizedRunner{Runner: b.runner, machineBytes: func(limit int64) int64 { return stopBytes(limit, maximum) }, ran: map[string]time.Duration{}}
		res, err := r.Run(t.Context(), sandbox.Spec{})
		if err != nil || strings.Contains(res.Detail, "no more memory") != (want < 2<<30) {
			t.Errorf("a machine with %d bytes: %q, %v", maximum, res.Detail, err)
		}
	}
}
