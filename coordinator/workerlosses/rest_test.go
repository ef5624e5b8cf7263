package workerlosses

import (
	"slices"
	"testing"
	"time"

	"gavel/coordinator/poolhealth"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

func TestRestsDoubleUpToAnHourAndAreForgottenAfterADay(t *testing.T) {
	var last *rest
	var now int64
	for _, c := range []struct{ after, want time.Duration }{
		{0, 10 * time.Minute}, {time.Second, 20 * time.Minute}, {time.Hour, 40 * time.Minute}, {0, time.Hour}, {23 * time.Hour, time.Hour}, {25 * time.Hour, 10 * time.Minute},
	} {
		now += c.after.Milliseconds()
		millis := last.nextMillis(now)
		if millis != c.want.Milliseconds() {
			t.Errorf("%v after %+v the rest is %d ms, want %v", c.after, last, millis, c.want)
		}
		now += millis
		last = &rest{Millis: millis, UntilWallMillis: now}
	}
}

func TestOnlyAWorkerThatAloneHitALimitRests(t *testing.T) {
	run := func(worker byte, state build.AttemptState, status build.Status) build.Attempt {
		a := build.Attempt{Worker: build.ID{worker}, State: state}
		a.Opening.Summary.Status = status
		return a
	}
	done, slow := run(1, build.AttemptOpened, build.StatusExited), run(2, build.AttemptOpened, build.StatusTimeout)
	replaced := run(3, build.AttemptLimited, build.StatusOOM)
	for name, c := range map[string]struct {
		runs  []build.Attempt
		rests byte
	}{
		"all finish":           {[]build.Attempt{done}, 0},
		"a slow builder":       {[]build.Attempt{slow, done}, 2},
		"also in its recheck":  {[]build.Attempt{slow, done, slow}, 2},
		"a replaced validator": {[]build.Attempt{done, replaced}, 3},
		"two workers":          {[]build.Attempt{slow, done, replaced}, 0},
		"nobody finishes":      {[]build.Attempt{slow}, 0},
		"silence":              {[]build.Attempt{done, run(2, build.AttemptSilent, 0)}, 0},
	} {
		got := aloneAtLimit(&build.Build{Attempts: c.runs, Delivers: true, Delivered: done.Result()})
		if (got != nil) != (c.rests != 0) || got != nil && got.Worker != (build.ID{c.rests}) {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}

// A buyer can craft a build that fails only on a rival's machine, one rival after another.
func TestAtMostAQuarterOfAPoolRests(t *testing.T) {
	tried := false
	replay(t, new(Book), 1<<30, func(st *raftfsm.State, a *raftfsm.Applied) {
		pools := st.Pools()
		at := slices.IndexFunc(pools, func(p *build.Pool) bool { return p.Lane == build.LaneSpot })
		if tried || at < 0 || len(a.Transcripts) == 0 {
			return
		}
		tried = true
		pool, now := pools[at], time.UnixMilli(a.WallMillis)
		b := &Book{saved: saved{Recovery: st.Rosters().RecoveryID(st.Cluster())}}
		sellers := slices.DeleteFunc(slices.Clone(st.Workers()), func(w *build.Worker) bool { return !poolhealth.Working(st, pool)(w) })
		resting := 0
		for _, w := range sellers {
			r := &rest{Pool: pool.Name, Platform: build.PlatformHost, Status: build.StatusTimeout, UntilWallMillis: a.WallMillis + 1000}
			if !b.canSpare(st, w.ID, r, a.WallMillis) {
				continue
			}
			resting++
			b.account(st, w.ID).Rest = r
			if b.Rest(st, w.ID, now).GetReason() != "its run hit the time limit, and other runs did not" || b.Rest(st, w.ID, now.Add(time.Second)) != nil {
				t.Errorf("%s is advised %v, and after the rest %v", w.Name, b.Rest(st, w.ID, now), b.Rest(st, w.ID, now.Add(time.Second)))
			}
		}
		if resting == 0 || resting != len(sellers)/4 {
			t.Errorf("%d of %d sellers rest", resting, len(sellers))
		}
	})
	if !tried {
		t.Error("the world has no spot pool")
	}
}

// A slow seller came back from each rest, won a whole burst of builds, and was fined in all of them.
func TestAWorkerTakesOneBuildAtATimeAfterARest(t *testing.T) {
	tried := false
	replay(t, new(Book), 1<<30, func(st *raftfsm.State, a *raftfsm.Applied) {
		at := slices.IndexFunc(st.Live(), func(b *build.Build) bool {
			pool, _ := st.Pool(b.Terms.Pool)
			return pool.Lane == build.LaneSpot && len(b.Attempts) == 1
		})
		if tried || at < 0 {
			return
		}
		tried = true
		live, now := st.Live()[at], time.UnixMilli(a.WallMillis)
		busy := live.Attempts[0].Worker
		idle := st.Workers()[slices.IndexFunc(st.Workers(), func(w *build.Worker) bool { return w.Pool == live.Terms.Pool && !hasUnsettled(st, w.ID) })].ID
		b := &Book{saved: saved{Recovery: st.Rosters().RecoveryID(st.Cluster())}}
		for _, worker := range []build.ID{busy, idle} {
			b.account(st, worker).Rest = &rest{Pool: live.Terms.Pool, Platform: build.PlatformHost, Millis: 1000, UntilWallMillis: a.WallMillis}
		}
		if got := b.Rest(st, idle, now); got != nil {
			t.Errorf("a worker without a build is advised %v", got)
		}
		if got := b.Rest(st, busy, now.Add(restForgotten+time.Second)); got != nil {
			t.Errorf("a day later the worker is advised %v", got)
		}
		finished := build.Attempt{Worker: busy, State: build.AttemptOpened}
		finished.Opening.Summary.Status = build.StatusExited
		stopped := finished
		stopped.Opening.Summary.Status = build.StatusTimeout
		for n := range probationBuilds {
			b.countFinished(st, &build.Build{Attempts: []build.Attempt{stopped}}, a.WallMillis)
			if got := b.Rest(st, busy, now); got == nil || got.Millis != 0 {
				t.Fatalf("after %d builds a worker with a build is advised %v, want a rest without a length", n, got)
			}
			b.countFinished(st, &build.Build{Attempts: []build.Attempt{finished, finished}}, a.WallMillis)
		}
		if got := b.Rest(st, busy, now); got != nil {
			t.Errorf("after its probation the worker is advised %v", got)
		}
	})
	if !tried {
		t.Error("the world has no build in a spot pool")
	}
}
