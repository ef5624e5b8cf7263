package scenarios

import (
	"slices"
	"testing"

	. "gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// warmBuild takes a build with a warm directory to its settlement. Every worker says that it was warm.
func (f *farm) warmBuild(lane build.Lane, of outcome) *build.Build {
	f.t.Helper()
	terms := f.terms(lane)
	terms.Warm = []string{".cache"}
	id := f.submit(0, terms)
	if lane == build.LaneSpot {
		f.auctioned(id, prices(8)...)
	}
	f.duties()
	f.warm = true
	defer func() { f.warm = false }()
	return f.finished(id, of)
}

// A requester must not get honest workers fined by poisoning their caches. The judge checks each transcript too.
func TestOnlyAColdRunConvicts(t *testing.T) {
	for _, c := range []struct {
		first, recheck string
		seat           int
		loses          bool
	}{{"paa", "aaa", 0, false}, {"apa", "aaa", 1, false}, {"ppa", "aaa", 1, false}, {"paa", "paa", 0, true}, {"pqa", "aqa", 1, true}} {
		f, _ := spot(t)
		b := f.warmBuild(build.LaneSpot, script(c.first, c.recheck, "aaaaa"))
		worker := b.Attempts[c.seat].Worker
		loses := slices.ContainsFunc(b.Transfers, func(x build.Transfer) bool { return x.From == worker })
		if b.Verdict != build.Judged || b.Assurance().Warm || loses != c.loses {
			t.Errorf("%+v: %v, only warm %t, loses %t", c, b.Verdict, b.Assurance().Warm, loses)
		}
		f.same()
	}
}

// A worker without the cache is much slower than the others. A rate pool took that for a false claim of a limit.
func TestLimitInAWarmBuildIsNotFined(t *testing.T) {
	for _, warm := range [][]string{nil, {".cache"}} {
		f := rateFarm(t, farmOptions{}, risingRates(14)...)
		var slow ID
		b := f.runTimed(f.submit(0, f.sized(1_000, func(t *build.Terms) { t.Warm = warm })), 10_000, func(a *build.Attempt) timedRun {
			if slow == (ID{}) && a.Seat == 1 {
				slow = a.Worker
			}
			if a.Worker == slow {
				return timedRun{millis: 10_000, status: build.StatusTimeout}
			}
			return timedRun{millis: 1_000}
		})
		if got := gained(b, slow); b.State != build.Settled || (got < 0) != (warm == nil) {
			t.Errorf("with warm directories %q the build is %v, and the slow worker got %d", warm, b.State, got)
		}
		f.same()
	}
}

func TestPoisonedCacheGivesNoPenaltyPoints(t *testing.T) {
	for recheck, want := range map[string]uint32{"aaa": 0, "paa": 10} {
		f := houseFarm(t, 0, 4)
		b := f.warmBuild(build.LaneHouse, script("paa", recheck, "a"))
		if got, _ := f.state().PenaltyPoints(b.Attempts[0].Worker); got != want {
			t.Errorf("after rechecks with %s the builder has %d points, want %d", recheck, got, want)
		}
	}
	f := houseFarm(t, 0, 6)
	r := f.certify()
	old := f.warmBuild(build.LaneHouse, script("ppp", "", ""))
	f.duties()
	f.contest(f.requesters[1], r.challengeOf(r.find(old.ID)), script("", "", "aaa"))
	if got, _ := f.state().PenaltyPoints(old.Attempts[0].Worker); got != 0 {
		t.Errorf("a challenge gave a warm builder %d points", got)
	}
}

func TestWarmResultAnswersNoColdSubmission(t *testing.T) {
	f := houseFarm(t, 0, 4)
	b := f.warmBuild(build.LaneHouse, honest)
	terms := b.Terms
	terms.Cached = true
	if !b.Assurance().Warm || f.submit(0, terms) != b.ID {
		t.Error("a warm result is not marked, or does not answer a warm submission")
	}
	terms.Warm = nil
	if f.submit(0, terms) == b.ID {
		t.Error("a warm result answers a cold submission")
	}
}

func TestJobsAreWarmByTheirRuleUnlessIsolated(t *testing.T) {
	for _, isolated := range []bool{false, true} {
		f := newFarm(t, farmOptions{lane: build.LaneSpot, workers: 7, replicas: 1, drop: 1000 * escrow.One, stake: 500 * escrow.One})
		job := f.jobOf(f.must(f.addCIRule()), 0)
		job.Isolated = isolated
		f.must(f.startJob(job, 2))
		terms := f.terms(build.LaneSpot)
		terms.Warm = []string{".cache"}
		id := f.must(f.command(job.Key, build.TypeSubmit, &build.Submit{Terms: terms}))
		f.auctioned(id, prices(7)...)
		l := f.state().Assignments(f.build(id).Attempts[0].Worker).Leases[0]
		if warm := l.WarmOwner != (ID{}); warm == isolated || warm && l.WarmOwner != job.Rule {
			t.Errorf("isolated %t: the builder may keep a cache for %x", isolated, l.WarmOwner)
		}
	}
}

func TestWarmAndOnceAreRefused(t *testing.T) {
	f, _ := spot(t)
	for _, change := range []func(*build.Terms){
		func(t *build.Terms) { t.Warm = []string{"../etc"} },
		func(t *build.Terms) { t.Warm = []string{"a", "a-b", "a/c"} },
		func(t *build.Terms) { t.Warm, t.SamplePPM = []string{"a"}, 50_000 },
		func(t *build.Terms) { t.Warm, t.ValueAtRisk = []string{"a"}, 1 },
		func(t *build.Terms) { t.Once, t.SamplePPM = true, 0 },
	} {
		terms := f.terms(build.LaneSpot)
		change(&terms)
		f.refused(build.CodeRefused, f.command(f.requesters[0], build.TypeSubmit, &build.Submit{Terms: terms}))
	}
	f = houseFarm(t, build.RulesGuarded, 3)
	terms := f.terms(build.LaneHouse)
	terms.Warm = []string{"a"}
	f.refused(build.CodeMalformed, f.command(f.requesters[0], build.TypeSubmit, &build.Submit{Terms: terms}))
}
