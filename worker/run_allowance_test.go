package worker

import (
	"context"
	"strings"
	"testing"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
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
			if err := b.w.workshop.serve(t.Context(), l); err != nil {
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

func TestRateFollowsTheConfiguration(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*Config)
		want   escrow.Credits // 0: no ask
		warns  int
	}{
		"flat price":       {func(*Config) {}, 15_000, 0},
		"price per second": {func(c *Config) { c.Price, c.PricePerSecond = nil, new(Amount(11_000)) }, 11_000, 0},
		"ask per second":   {func(c *Config) { c.AskPerSecond = new(Amount(12_000)) }, 12_000, 0},
		"rate":             {func(c *Config) { c.AskPerSecond, c.Rate = new(Amount(12_000)), new(Amount(13_000)) }, 13_000, 0},
		"cost":             {func(c *Config) { c.MachineCost = &Machine{CostPerHour: Amount(100 * escrow.One), Cores: 8} }, 6945, 0},
		"too dear":         {func(c *Config) { c.Rate = new(Amount(20_001)) }, 20_001, 1},
		"no price":         {func(c *Config) { c.Price = nil }, 0, 1},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t, c.change)
			for epoch := range uint64(2) {
				if err := b.w.bidder.seal(t.Context(), &gavelv1.AskDuty{Pool: "rate", Epoch: epoch + 1, Reserve: 20_000, Metered: true, Rate: true}, 0); err != nil {
					t.Fatal(err)
				}
			}
			if n := strings.Count(b.log.String(), "gets no work in this pool"); n != c.warns {
				t.Errorf("%d warnings, want %d", n, c.warns)
			}
			if c.want == 0 {
				if len(b.farm.of(build.TypeAsk)) > 0 {
					t.Error("it asks")
				}
			} else if got := b.checkAsks("rate", 1, 2)[1].Price; got != c.want {
				t.Errorf("it asks %v, want %v", got, c.want)
			}
		})
	}
}

// The time of a shift is the sum over its rows, also of those that ran before: as direct answers, or in the first
// run of a recheck. The limit is for all rows together.
func TestShiftSaysTheTimeOfAllRows(t *testing.T) {
	b := newAnswering(t)
	b.w.workshop.executor.(*sandboxExecutor).rowsAtOnce = 1
	check := func(name string, each time.Duration, change func(*assignment), millis uint32, status build.Status) {
		t.Helper()
		b.runner.run = taking(each)
		l := b.parsed(b.assignment(name, true))
		l.action, l.account, l.rules = b.shift.Digest, "a", build.NewestRules
		change(&l)
		b.put(b.w.workshop.serve(t.Context(), l))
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
	r.until = r.until.Add(-lostMost - 5*time.Second) // it has waited so long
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
		if err != nil || strings.Contains(res.Detail, "limit of CPUs in this rate pool was 1:") != says {
			t.Errorf("with its own limit of %d: %q, %v", own, res.Detail, err)
		}
	}
}

// A rate stands until the worker replaces it, so the worker asks again only if its configuration has changed.
func TestStandingRateIsReplacedWhenItDiffers(t *testing.T) {
	b := newBench(t, nil)
	for standing, want := range map[int64]int{15_000: 0, 14_000: 1} {
		d := &gavelv1.AskDuty{Pool: "rate", Epoch: 2, Reserve: 20_000, Metered: true, Rate: true, Sealed: true, Standing: &standing}
		if got := len(b.w.askedAsks(nil, &gavelv1.Assignments{Asks: []*gavelv1.AskDuty{d}})); got != want {
			t.Errorf("with a standing rate of %d: %d duties, want %d", standing, got, want)
		}
	}
}

// The admin lowers the validators' rate below the rate of a worker that has been in the pool for a while.
func TestAWorkerWarnsWhenThePoolBecomesTooCheapForIt(t *testing.T) {
	b := newBench(t, func(c *Config) { c.Rate = new(Amount(13_000)) })
	for epoch, c := range []struct {
		reserve int64
		warns   int
	}{{20_000, 0}, {12_000, 1}, {12_000, 1}, {20_000, 1}, {12_000, 2}} {
		if err := b.w.bidder.seal(t.Context(), &gavelv1.AskDuty{Pool: "rate", Epoch: uint64(epoch + 1), Reserve: c.reserve, Metered: true, Rate: true}, 0); err != nil {
			t.Fatal(err)
		}
		if n := strings.Count(b.log.String(), "gets no work in this pool"); n != c.warns {
			t.Errorf("epoch %d: %d warnings, want %d", epoch+1, n, c.warns)
		}
	}
}
