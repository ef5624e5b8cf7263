package worker

import (
	"context"
	"strings"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/sandbox"
)

func standingAt(index uint64, draining bool, losses ...*gavelv1.Loss) *gavelv1.Assignments {
	return &gavelv1.Assignments{Registered: true, Draining: draining, Standing: &gavelv1.Standing{Index: index, Losses: losses}}
}

// A worker whose sandbox differed once went on building, and five builds took its whole stake.
func TestAWorkerDrainsOnceForEachSlash(t *testing.T) {
	old, slash, next := lossOf(2, 9, "slash"), lossOf(10, 9, "slash"), lossOf(30, 9, "slash")
	b := newBench(t, nil)
	for _, c := range []struct {
		what            string
		heard           *gavelv1.Assignments
		stopped, drains bool
	}{
		{"a slash from before its records", standingAt(3, false, old), false, false},
		{"a fine", standingAt(5, false, old, lossOf(5, 1, "fine")), false, false},
		{"a slash", standingAt(10, false, old, slash), true, true},
		{"a drain of earlier, from a coordinator that lags", standingAt(4, true, old), true, true},
		{"the farm has not heard yet", standingAt(11, false, old, slash), true, true},
		{"the farm has heard", standingAt(12, true, old, slash), true, false},
		{"a coordinator lags", standingAt(11, false, old, slash), true, false},
		{"the owner lets it go on", standingAt(20, false, old, slash), false, false},
		{"the next slash", standingAt(30, false, old, slash, next), true, true},
	} {
		for range 2 {
			b.w.handleSlashes(c.heard)
			if stopped, drains := b.w.slash.now().Stopped, len(b.w.askedDrain(nil, c.heard)) > 0; stopped != c.stopped || drains != c.drains {
				t.Errorf("%s: stopped is %v, and drains %v", c.what, stopped, drains)
			}
			b.restart()
		}
	}
	for text, want := range map[string]int{`msg="drains itself after a slash`: 2, `see="gavel diff abcd --farm `: 2, "has let it go on": 1} {
		if got := strings.Count(b.log.String(), text); got != want {
			t.Errorf("the log has %q %d times, want %d", text, got, want)
		}
	}

	off := newBench(t, func(c *Config) { c.DrainAfterSlash = new(false) })
	off.w.handleSlashes(standingAt(1, false))
	off.w.handleSlashes(standingAt(10, false, slash))
	if off.w.slash.now().Stopped {
		t.Error("it stops although drain_after_slash is false")
	}
}

func TestTheFarmHearsOfTheDrain(t *testing.T) {
	b := newBench(t, nil)
	b.loop()
	b.farm.feed <- standingAt(1, false)
	b.farm.feed <- standingAt(2, false, lossOf(2, 9, "slash"))
	b.farm.await(t, "the drain", func() bool {
		sent := b.farm.of(build.TypeUpdate)
		return len(sent) > 0 && sent[len(sent)-1].(*build.Update).Draining
	})
	b.w.handleSlashes(standingAt(3, true))
	if err := b.w.hello(t.Context()); err != nil { // its newest list of duties is older than the drain
		t.Fatal(err)
	}
	if sent := b.farm.of(build.TypeUpdate); !sent[len(sent)-1].(*build.Update).Draining {
		t.Error("a later offer undoes the drain")
	}
}

// A build that runs beside the one with the slash would cost the same again. A recheck can only clear the worker.
func TestASlashedWorkerCommitsOnlyToRechecks(t *testing.T) {
	b := newBench(t, nil)
	b.w.handleSlashes(standingAt(1, false))
	b.runner.run = func(context.Context, sandbox.Spec) (sandbox.Result, error) {
		b.w.handleSlashes(standingAt(2, false, lossOf(2, 9, "slash")))
		return sandbox.Result{Status: sandbox.Exited, ExitCode: 1}, nil
	}
	recheck := b.assignment("recheck", false)
	recheck.Again = true
	for _, l := range []*gavelv1.Lease{b.assignment("running", false), b.assignment("later", false), recheck} {
		if err := b.w.executor.serve(t.Context(), b.parsed(l)); err != nil {
			t.Fatal(err)
		}
	}
	if given, commits, runs := len(b.farm.of(build.TypeAbandon)), len(b.commits()), b.runner.count(); given != 2 || commits != 1 || runs != 2 {
		t.Errorf("it gave up %d, committed to %d and ran %d; want 2, 1 and 2", given, commits, runs)
	}
}
