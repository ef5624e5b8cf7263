package worker

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/sandbox"
)

// fakeEngine is a container engine that a test can break.
type fakeEngine struct {
	hangs, startsNothing atomic.Bool
	starts               atomic.Int32
}

func (e *fakeEngine) trials() *selfTest { return &selfTest{ping: e.ping, start: e.start} }

func (e *fakeEngine) ping(ctx context.Context) error {
	if e.hangs.Load() {
		<-ctx.Done()
	}
	return ctx.Err()
}

func (e *fakeEngine) start(context.Context) error {
	e.starts.Add(1)
	if e.startsNothing.Load() {
		return errors.New("no such runtime")
	}
	return nil
}

func TestTrialsNoticeAFaultAndItsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var engine fakeEngine
		trials := engine.trials()
		go trials.watch(t.Context())
		after := func(d time.Duration, want build.Sickness) {
			t.Helper()
			time.Sleep(d)
			synctest.Wait()
			if got := trials.health(); got.sickness != want || (got.why == nil) != (want == build.Healthy) {
				t.Fatalf("after %v the health is %+v, want %q", d, got, want)
			}
		}
		after(time.Minute, build.Healthy)
		if n := engine.starts.Load(); n != 0 {
			t.Errorf("a healthy worker has started %d sandboxes", n)
		}
		engine.hangs.Store(true)
		after(10*time.Second, build.SickEngine)
		engine.startsNothing.Store(true)
		engine.hangs.Store(false)
		after(10*time.Second, build.SickSandbox)
		after(time.Hour, build.SickSandbox)
		engine.startsNothing.Store(false)
		after(maxTrialPause+pingEvery, build.Healthy)
	})
}

func TestOnlyTheWorkersOwnTrialMakesItSick(t *testing.T) {
	for broken, wantRuns := range map[bool]int{false: runTries, true: 1} {
		b := newBench(t, nil)
		var engine fakeEngine
		engine.startsNothing.Store(broken)
		b.w.trials.start = engine.start
		b.runner.run = func(context.Context, sandbox.Spec) (sandbox.Result, error) {
			return sandbox.Result{}, fmt.Errorf("%w: the container did not start", sandbox.ErrUnavailable)
		}
		if err := b.w.executor.serve(t.Context(), b.parsed(b.assignment("l", true))); err != nil {
			t.Fatal(err)
		}
		if b.w.offers("host") == broken || b.runner.count() != wantRuns || len(b.farm.of(build.TypeAbandon)) != 1 {
			t.Errorf("with a broken sandbox %t, the worker has made %d runs, and its health is %+v", broken, b.runner.count(), b.w.health())
		}
	}
}

func TestASickWorkerTellsTheFarmUntilTheFarmKnows(t *testing.T) {
	b := newBench(t, nil)
	b.w.disk.Spare = math.MaxUint64
	b.w.told = b.w.offer
	b.loop()
	b.farm.feed <- &gavelv1.Assignments{Registered: true, Rules: uint32(build.NewestRules), Attendance: &gavelv1.Attendance{}}
	b.farm.await(t, "the report of the disk", func() bool {
		return slices.ContainsFunc(b.farm.of(build.TypeHealth), func(m wire.Record) bool { return m.(*build.Health).Sickness == build.SickDisk })
	})
	if platforms, _ := b.w.offered(); len(platforms) == 0 || b.w.offers("host") {
		t.Errorf("the worker has the platforms %v, and bids: %t", platforms, b.w.offers("host"))
	}
	known := &gavelv1.Assignments{Registered: true, Rules: uint32(build.NewestRules), Attendance: &gavelv1.Attendance{Sick: "disk"}}
	if ds := b.w.askedHealth(nil, known); len(ds) > 0 {
		t.Error("the worker repeats what the farm knows")
	}
}

func TestAWorkerWithAFullDiskOffersAndRenewsNothing(t *testing.T) {
	b := newBench(t, nil)
	b.w.disk.Spare = math.MaxUint64
	b.w.told = b.w.offer
	b.loop()
	b.farm.feed <- &gavelv1.Assignments{Registered: true}
	b.farm.await(t, "an offer of nothing", func() bool {
		for _, m := range b.farm.of(build.TypeUpdate) {
			if len(m.(*build.Update).Platforms) == 0 {
				return true
			}
		}
		for _, m := range b.farm.of(build.TypeRegister) {
			if len(m.(*build.Register).Platforms) == 0 {
				return true
			}
		}
		return false
	})
	_, err := diskBound{b.farm, &b.w.disk}.Do(t.Context(), build.TypeHeartbeat, &build.LeaseRef{})
	if err == nil || !strings.Contains(err.Error(), "is full") {
		t.Errorf("a heartbeat ends with %v", err)
	}
}

// fullTaker is a sandbox whose images fill the disk until they are dropped.
type fullTaker struct {
	sandbox.ImageTaker
	dropped atomic.Bool
}

func (f *fullTaker) DropUnusedImages(context.Context) error {
	f.dropped.Store(true)
	return nil
}

// A worker whose disk was not yet full gave up each large build, while its caches held the room.
func TestABuildThatFindsNoRoomGetsThatOfTheCaches(t *testing.T) {
	b, taker := newBench(t, nil), new(fullTaker)
	b.w.images = &imageFetcher{taker: taker}
	b.runner.run = func(context.Context, sandbox.Spec) (sandbox.Result, error) {
		if !taker.dropped.Load() {
			return sandbox.Result{}, fmt.Errorf("%w: %w", sandbox.ErrUnavailable, syscall.ENOSPC)
		}
		return sandbox.Result{Status: sandbox.Exited, ExitCode: 1}, nil
	}
	if err := b.w.executor.serve(t.Context(), b.parsed(b.assignment("l", true))); err != nil {
		t.Fatal(err)
	}
	if b.runner.count() != runTries || len(b.farm.of(build.TypeAbandon)) > 0 {
		t.Errorf("after %d runs the worker has given up %d times", b.runner.count(), len(b.farm.of(build.TypeAbandon)))
	}
}
