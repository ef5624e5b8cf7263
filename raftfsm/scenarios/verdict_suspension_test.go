package scenarios

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	. "gavel/raftfsm"
	"gavel/raftfsm/build"
)

// forges has worker 0 forge in every round.
func forges(w int, _ *build.Attempt) (string, build.Status) {
	if w == 0 {
		return "forged", build.StatusExited
	}
	return "right", build.StatusExited
}

// rounds lists what worker 0 did in a build.
func (f *farm) rounds(b *build.Build) (out []string) {
	for i := range b.Attempts {
		switch a := &b.Attempts[i]; {
		case f.workerIndex(a.Worker) != 0 || a.Round == build.RoundRecheck:
		case a.Round == build.RoundFirst && a.Seat == 0:
			out = append(out, "builder")
		default:
			out = append(out, seatNames[a.Round])
		}
	}
	return out
}

var seatNames = map[build.Round]string{build.RoundFirst: "validator", build.RoundPanel: "panel"}

// suspend builds until worker 0 is suspended, and returns in how many builds it had a part.
func (f *farm) suspend(of outcome) (parts int) {
	f.t.Helper()
	for range 100 {
		if f.state().Suspended(build.AccountID(f.workers[0])) {
			return parts
		}
		parts += len(f.rounds(f.houseBuild(2, of)))
	}
	f.t.Fatal("the forger was not suspended")
	return 0
}

func (f *farm) drain(w int) {
	f.must(f.command(f.workers[w], build.TypeUpdate, &build.Update{Platforms: []string{"host"}, Draining: true}))
}

func TestWhatSuspends(t *testing.T) {
	wavers := func(w int, a *build.Attempt) (string, build.Status) {
		if a.Round == build.RoundRecheck {
			w = 1
		}
		return forges(w, a)
	}
	for name, c := range map[string]struct {
		workers int
		of      outcome
		parts   int
	}{"found guilty once": {6, forges, 1}, "outvoted three times": {4, forges, 3}, "backs down nine times": {4, wavers, 9}} {
		f := houseFarm(t, 0, c.workers)
		if got := f.suspend(c.of); got != c.parts {
			t.Errorf("%s: suspended after %d builds", name, got)
		}
		for w := 1; w < c.workers; w++ {
			if points, _ := f.state().PenaltyPoints(build.AccountID(f.workers[w])); points > 0 {
				t.Errorf("%s: honest worker %d has %d points", name, w, points)
			}
		}
	}
}

func TestSuspendedUntilReinstated(t *testing.T) {
	f := houseFarm(t, 0, 7)
	forger := build.AccountID(f.workers[0])
	f.suspend(forges)
	f.must(f.command(f.workers[0], build.TypeRegister, &build.Register{
		Key: f.workers[0], Name: "worker-1", Pool: "pool", Operator: "op-000", Machine: "m-000", Class: "linux/amd64", Platforms: []string{"host"}, Slots: 1,
	}))
	f.must(f.command(f.workers[0], build.TypeUpdate, &build.Update{Platforms: []string{"host"}}))
	f.refused(build.CodeNotAllowed, f.command(f.workers[0], build.TypeReinstate, &build.Reinstate{Worker: forger}))
	f.snapshotRestore(1)
	for range 12 {
		if did := f.rounds(f.houseBuild(2, script("abc", "abc", "defgh"))); len(did) > 0 {
			t.Fatalf("the suspended worker was %v", did)
		}
	}
	f.same()
	f.refused(build.CodeUnknownAccount, f.command(f.admin, build.TypeReinstate, &build.Reinstate{}))
	reinstate := f.command(f.admin, build.TypeReinstate, &build.Reinstate{Worker: forger})
	f.must(reinstate)
	if f.suspend(forges) == 0 {
		t.Error("the reinstated worker got no work")
	}
	f.must(reinstate)
	if !f.state().Suspended(forger) {
		t.Error("a recorded command reinstates the worker again")
	}
	f.snapshotRestore(1)
	f.same()
}

// A suspended worker validates where a verdict needs it. It builds only if all others are suspended too.
func TestSuspensionLeavesEnough(t *testing.T) {
	for name, c := range map[string]struct {
		workers    int
		validators uint32
		then       func(*farm)
	}{
		"a farm of three":      {3, 2, func(*farm) {}},
		"another is drained":   {4, 2, func(f *farm) { f.drain(1) }},
		"all are to validate":  {4, 3, func(*farm) {}},
		"two others are gone ": {5, 2, func(f *farm) { f.drain(1); f.drain(2) }},
	} {
		f := houseFarm(t, 0, c.workers)
		f.suspend(forges)
		c.then(f)
		for range 8 {
			if b := f.houseBuild(c.validators, forges); b.Delivered != result2("right") || !slices.Equal(f.rounds(b), []string{"validator"}) {
				t.Fatalf("%s: %v, and the suspended worker was %v", name, b.Verdict, f.rounds(b))
			}
		}
	}
	f := houseFarm(t, 0, 3)
	f.suspendFirst(3)
	if b := f.houseBuild(2, honest); b.Verdict != build.Agreed {
		t.Errorf("with all suspended: %v", b.Verdict)
	}
}

// suspendFirst suspends the first n workers.
func (f *farm) suspendFirst(n int) {
	for _, k := range f.workers[:n] {
		for _, r := range f.replicas {
			r.Suspend(build.AccountID(k), ID{})
		}
	}
}

// One suspended worker breaks a tie if nobody else can. Its vote gives nobody points.
func TestSuspendedWorkerBreaksATie(t *testing.T) {
	for name, c := range map[string]struct {
		workers, suspended int
		first, panel       string
		points             uint32 // of the worker that has f
	}{
		"against the builder":       {3, 1, "fa", "a", 0},
		"against the validator":     {3, 1, "af", "a", 0},
		"three are no panel":        {5, 3, "fa", "a", 0},
		"as a validator":            {3, 1, "faa", "", 0},
		"another worker is left":    {4, 1, "fa", "a", 10},
		"the parties have no tie":   {6, 3, "faa", "", 10},
		"two others are not joined": {5, 1, "fa", "aa", 10},
	} {
		t.Run(name, func(t *testing.T) {
			rules := build.NewestRules
			if len(c.panel) == 2 { // newer rules seat one of the two as a second validator
				rules = build.RulesShared
			}
			f := houseFarm(t, rules, c.workers)
			f.suspendFirst(c.suspended)
			b := f.houseBuild(uint32(len(c.first)-1), script(c.first, c.first, c.panel+"fff"))
			if seats := len(b.Round(build.RoundPanel)); b.Verdict != build.Judged || b.Delivered != result2("a") || seats != len(c.panel) {
				t.Fatalf("%v with a panel of %d: %s", b.Verdict, seats, b.Reason)
			}
			odd := b.Attempts[strings.Index(c.first, "f")]
			if points, _ := f.state().PenaltyPoints(odd.Worker); points != c.points || odd.Slashed {
				t.Errorf("the outvoted worker has %d points, want %d; slashed: %v", points, c.points, odd.Slashed)
			}
			f.same()
		})
	}
}

// A build recorded the number of processors, and the machines had two sizes. The machines beside the builder and its
// validators were never asked, so whichever size was the minority of a draw got points, and honest machines were suspended.
func TestMachinesOfTwoSizesGetNoPoints(t *testing.T) {
	for name, c := range map[string]struct {
		rules   build.Rules
		sizes   string // of each worker
		verdict build.State
		blamed  bool
	}{
		"two against two":       {0, "aabb", build.Unverified, false},
		"three against two":     {0, "aaabb", build.Judged, false},
		"a lone dissenter":      {0, "aaab", build.Judged, true},
		"a lone one of five":    {0, "aaaab", build.Judged, true},
		"a panel blames a pair": {0, "aaaaaabb", build.Judged, true},
		"rules 12":              {build.RulesFair, "aabb", build.Judged, true},
	} {
		t.Run(name, func(t *testing.T) {
			f := houseFarm(t, c.rules, len(c.sizes))
			blamed := false
			for range 16 {
				b := f.houseBuild(2, func(w int, _ *build.Attempt) (string, build.Status) { return c.sizes[w:][:1], build.StatusExited })
				if b.Verdict != build.Agreed && b.Verdict != c.verdict || b.Verdict == build.Unverified && b.Delivers {
					t.Fatalf("%v, delivers %v: %s", b.Verdict, b.Delivers, b.Reason)
				}
				for w, k := range f.workers {
					points, _ := f.state().PenaltyPoints(build.AccountID(k))
					blamed = blamed || points > 0
					if points > 0 && c.rules == 0 && c.sizes[w] == 'a' {
						t.Fatalf("worker %d of the majority has %d points", w, points)
					}
				}
			}
			if blamed != c.blamed {
				t.Errorf("a worker got points: %v, want %v", blamed, c.blamed)
			}
			f.same()
		})
	}
}

// An accomplice shields a forger from points only if it is not suspended, and keeps its result.
func TestWhichDissentIsShared(t *testing.T) {
	for name, c := range map[string]struct {
		workers, suspended    int
		first, recheck, panel string
		points                uint32 // of the builder
	}{
		"a remaining machine has it": {5, 0, "faa", "faa", "fa", 0},
		"a validator has it":         {5, 0, "ffaaa", "ffaaa", "", 0},
		"that validator wavers":      {5, 0, "ffaaa", "faaaa", "", 10},
		"the builder wavers":         {5, 0, "ffaaa", "afaaa", "", 3},
		"a suspended worker has it":  {5, 1, "faaaf", "faaaf", "", 10},
	} {
		f := houseFarm(t, 0, c.workers)
		f.suspendFirst(c.suspended)
		b := f.houseBuild(uint32(len(c.first)-1), script(c.first, c.recheck, c.panel))
		if points, _ := f.state().PenaltyPoints(b.Builder().Worker); b.Verdict != build.Judged || points != c.points {
			t.Errorf("%s: %v, and the builder has %d points, want %d: %s", name, b.Verdict, points, c.points, b.Reason)
		}
	}
}

func TestChallengeNamesTheSuspension(t *testing.T) {
	f := houseFarm(t, 0, 6)
	r := f.certify()
	f.suspendFirst(1)
	old := f.houseBuild(2, honest)
	f.duties()
	out := f.send(f.command(f.requesters[1], build.TypeChallenge, r.challengeOf(r.find(old.ID))))[0]
	if out.Code != build.CodeTooFew || !strings.Contains(out.Detail, "only 2, not counting 1 suspended") {
		t.Errorf("%v: %s", out.Code, out.Detail)
	}
}

func TestSuspendedWorkerReplacesASilentValidator(t *testing.T) {
	f := houseFarm(t, 0, 4)
	f.suspend(forges)
	id := f.submit(0, f.terms(build.LaneHouse))
	f.duties()
	a := f.build(id).Builder()
	w, ref := f.workerIndex(a.Worker), &build.LeaseRef{Build: id, Lease: a.Lease(id)}
	f.must(f.command(f.workers[w], build.TypeStart, ref))
	f.must(f.commitCommand(w, id, ref.Lease, result("right", build.StatusExited)))
	f.duties()
	a = &f.build(id).Attempts[1]
	f.must(f.command(f.workers[f.workerIndex(a.Worker)], build.TypeAbandon, &build.LeaseRef{Build: id, Lease: a.Lease(id)}))
	if b := f.finished(id, honest); b.Verdict != build.Agreed || !slices.Equal(f.rounds(b), []string{"validator"}) {
		t.Errorf("%v, and the suspended worker was %v", b.Verdict, f.rounds(b))
	}
}

// A build waits in the queue for a busy worker. It is not drawn again and again for an idle one that is suspended.
func TestSuspendedWorkerIsNotIdle(t *testing.T) {
	f := houseFarm(t, 0, 3)
	f.suspend(forges)
	var last ID
	for range 3 {
		last = f.submit(0, f.terms(build.LaneHouse))
		f.duties()
	}
	if b := f.build(last); b.State != build.Queued || b.AuctionNumber > 0 {
		t.Errorf("%v after %d draws", b.State, b.AuctionNumber)
	}
}

func TestChallengeSuspends(t *testing.T) {
	for panel, want := range map[string]uint32{"aaa": build.SuspensionPoints, "aaf": 10, "fff": 0} {
		f := houseFarm(t, 0, 5)
		r := f.certify()
		old := f.houseBuild(1, script("ff", "", ""))
		f.duties()
		f.contest(f.requesters[1], r.challengeOf(r.find(old.ID)), script("", "", panel))
		for i := range old.Attempts {
			if got, _ := f.state().PenaltyPoints(old.Attempts[i].Worker); got != want {
				t.Errorf("after a panel with %s, an author of f has %d points, want %d", panel, got, want)
			}
		}
		f.same()
	}
}

// Every build here depends on chance, with the odds that outvote an honest worker most often.
func TestFlakyBuildsSuspendNobody(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for _, oneIn := range []int{3, 8} {
		f := houseFarm(t, 0, 4)
		maximum := uint32(0)
		for range 150 {
			first := map[int]bool{}
			f.houseBuild(2, func(w int, a *build.Attempt) (string, build.Status) {
				odd := rng.IntN(oneIn) == 0
				for run := 1; a.Round == build.RoundRecheck && odd == first[w] && run < build.RecheckRuns; run++ {
					odd = rng.IntN(oneIn) == 0
				}
				first[w] = odd
				return fmt.Sprint(odd), build.StatusExited
			})
			for _, k := range f.workers {
				points, _ := f.state().PenaltyPoints(build.AccountID(k))
				maximum = max(maximum, points)
			}
		}
		if maximum == 0 || maximum >= build.SuspensionPoints {
			t.Errorf("with an odd result in one run of %d, a worker had %d points", oneIn, maximum)
		}
	}
}

func TestEarlierRulesSuspendNobody(t *testing.T) {
	f := houseFarm(t, build.RulesGuarded, 6)
	for range 6 {
		f.houseBuild(2, forges)
	}
	forger := build.AccountID(f.workers[0])
	if points, _ := f.state().PenaltyPoints(forger); points > 0 {
		t.Errorf("%d points", points)
	}
	f.refused(build.CodeNotAllowed, f.command(f.admin, build.TypeReinstate, &build.Reinstate{Worker: forger}))
}
