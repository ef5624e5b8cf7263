package scenarios

import (
	"math/rand/v2"
	"strings"
	"testing"

	"gavel/internal/testkit/longtest"
	. "gavel/raftfsm"
	"gavel/raftfsm/build"
)

func houseFarm(t *testing.T, rules build.Rules, workers int) *farm {
	return newFarm(t, farmOptions{lane: build.LaneHouse, workers: workers, replicas: 2, seed: 3, under: rules})
}

type outcome func(w int, a *build.Attempt) (string, build.Status)

// houseBuild takes a build of a private pool to its settlement.
func (f *farm) houseBuild(validators uint32, of outcome) *build.Build {
	f.t.Helper()
	terms := f.terms(build.LaneHouse)
	terms.Validators = validators
	id := f.submit(0, terms)
	f.duties()
	return f.finished(id, of)
}

func (f *farm) finished(id ID, of outcome) *build.Build {
	f.t.Helper()
	f.run(id, of)
	if f.build(id).State.Delivering() {
		f.deliver(id)
	}
	if b := f.build(id); b.State != build.Settled {
		f.t.Fatalf("the build is %v", b.State)
	}
	return f.build(id)
}

// script gives each seat of a round the result that a letter names. T is a timeout.
func script(first, recheck, panel string) outcome {
	return func(_ int, a *build.Attempt) (string, build.Status) {
		letter := map[build.Round]string{build.RoundFirst: first, build.RoundRecheck: recheck, build.RoundPanel: " " + panel}[a.Round][a.Seat:][:1]
		if letter == "T" {
			return "", build.StatusTimeout
		}
		return letter, build.StatusExited
	}
}

// The judge called this honest build a deviation, because it wanted a panel of the names that had been passed over.
func TestNamesRunOutForARunThatHitALimit(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneHouse, workers: 9, replicas: 1})
	terms := f.terms(build.LaneHouse)
	terms.Validators = 2
	id := f.submit(0, terms)
	f.duties()
	outcome := script("aaT", "aaT", "")
	b := f.finished(id, func(w int, a *build.Attempt) (string, build.Status) {
		b := f.build(id)
		if a.Round == build.RoundFirst && a.Seat == 2 {
			for _, c := range b.Names[b.NextName:] {
				away, _ := f.state().Worker(c.Worker)
				f.probe().SetAbsent(away.ID)
			}
		}
		return outcome(w, a)
	})
	if b.Panelled || b.NextName != 8 || b.Delivered != result2("a") {
		t.Errorf("the build is %v after %d of 8 names: %s", b.Verdict, b.NextName, b.Reason)
	}
}

// Under rules 8 a private farm of four workers delivered a builder's forgery that both validators contradicted.
func TestMajorityDecides(t *testing.T) {
	for name, c := range map[string]struct {
		rules                 build.Rules
		workers               int
		first, recheck, panel string
		verdict               build.State
		delivered             string
	}{
		"rules 8 deliver the forgery":        {build.RulesGuarded, 4, "faa", "faa", "", build.EnvironmentDependent, "f"},
		"the builder is outvoted":            {0, 4, "faa", "faa", "a", build.Judged, "a"},
		"rules 12 do not ask the fourth":     {build.RulesFair, 4, "faa", "faa", "", build.Judged, "a"},
		"the fourth makes a tie":             {0, 4, "aab", "aab", "b", build.Unverified, ""},
		"the fourth has a third result":      {0, 4, "aab", "aab", "c", build.EnvironmentDependent, "a"},
		"the last two turn the majority":     {0, 5, "bba", "bba", "aa", build.Judged, "a"},
		"a timeout is no dissent":            {0, 4, "aaT", "aaT", "", build.Judged, "a"},
		"a validator is outvoted":            {0, 3, "afa", "afa", "", build.Judged, "a"},
		"the forger backs down":              {0, 5, "faa", "aaa", "", build.Judged, "a"},
		"the builder claims a timeout":       {0, 3, "Taa", "Taa", "", build.Judged, "a"},
		"one breaks a tie":                   {0, 3, "fa", "fa", "a", build.Judged, "a"},
		"two break a tie":                    {0, 6, "ffaa", "ffaa", "aa", build.Judged, "a"},
		"nobody breaks a tie of two":         {0, 2, "ab", "ab", "", build.EnvironmentDependent, "a"},
		"nobody breaks a tie of four":        {0, 4, "ffaa", "ffaa", "", build.Unverified, ""},
		"host names":                         {0, 5, "abc", "abc", "de", build.EnvironmentDependent, "a"},
		"time stamps":                        {0, 4, "abb", "ccc", "", build.NonDeterministic, "a"},
		"a majority that does not repeat":    {0, 3, "abb", "acc", "", build.EnvironmentDependent, "a"},
		"time stamps of a panel coincide":    {0, 6, "abc", "add", "eee", build.NonDeterministic, "e"},
		"time stamps coincide in pairs":      {0, 6, "abb", "cbb", "dde", build.NonDeterministic, "b"},
		"a split panel":                      {0, 8, "faa", "faa", "aaabc", build.EnvironmentDependent, "a"},
		"a panel judges against most others": {0, 7, "fffa", "fffa", "aaf", build.Unverified, ""},
	} {
		t.Run(name, func(t *testing.T) {
			f := houseFarm(t, c.rules, c.workers)
			b := f.houseBuild(uint32(len(c.first)-1), script(c.first, c.recheck, c.panel))
			if b.Verdict != c.verdict || b.Delivers != (c.delivered != "") || b.Delivers && b.Delivered != result2(c.delivered) {
				t.Fatalf("%v, delivers %v: %s; want %v with %q", b.Verdict, b.Delivers, b.Reason, c.verdict, c.delivered)
			}
			if got := len(b.Round(build.RoundPanel)); got != len(c.panel) {
				t.Errorf("%d on the panel, want %d", got, len(c.panel))
			}
			for i := range b.Attempts {
				a := &b.Attempts[i]
				named := strings.Contains(b.Reason, f.state().Name(a.Worker))
				if a.Slashed || c.verdict == build.Judged && a.Round != build.RoundRecheck && named == b.Has(a) {
					t.Errorf("%v seat %d: slashed %v, has the result %v, and the reason is %q", a.Round, a.Seat, a.Slashed, b.Has(a), b.Reason)
				}
			}
			f.same()
		})
	}
}

// A panel of which too few answer leaves the decision to the majority. A tie stays undecided.
func TestSilentPanel(t *testing.T) {
	for first, want := range map[string]build.State{"faa": build.Judged, "fa": build.Unverified} {
		f := houseFarm(t, 0, 3*len(first)-3)
		terms := f.terms(build.LaneHouse)
		terms.Validators = uint32(len(first) - 1)
		id := f.submit(0, terms)
		for range 20 {
			f.duties()
			for _, a := range f.build(id).Clone().Attempts {
				w, ref := f.workerIndex(a.Worker), (&build.LeaseRef{Build: id, Lease: a.Lease(id)})
				if a.Active() && a.Round != build.RoundPanel {
					f.must(f.command(f.workers[w], build.TypeStart, ref))
					f.must(f.commitCommand(w, id, ref.Lease, result(first[a.Seat:][:1], build.StatusExited)))
				}
			}
			f.open()
			if f.build(id).State.Delivering() {
				f.deliver(id)
			}
			f.tick(1_000)
		}
		if b := f.build(id); b.Verdict != want || len(b.Round(build.RoundPanel)) == 0 || b.Delivers && b.Delivered != result2("a") {
			t.Errorf("%s: %v: %s", first, b.Verdict, b.Reason)
		}
	}
}

// The fourth machine is asked about a repeated dissent. If it gives no result, the majority of three decides as before.
func TestSilentFourthDoesNotBlock(t *testing.T) {
	for name, fail := range map[string]func(f *farm, w int, ref *build.LeaseRef){
		"silent":   func(f *farm, _ int, _ *build.LeaseRef) { f.tick(f.genesis.Params.LeaseMillis) },
		"gives up": func(f *farm, w int, ref *build.LeaseRef) { f.must(f.command(f.workers[w], build.TypeAbandon, ref)) },
		"goodbye":  func(f *farm, w int, _ *build.LeaseRef) { f.must(f.leaves(w, build.LeaveGoodbye)) },
	} {
		t.Run(name, func(t *testing.T) {
			f := houseFarm(t, 0, 4)
			id := f.submit(0, f.terms(build.LaneHouse))
			for round := 0; !f.build(id).Panelled; round++ {
				if round == 20 {
					t.Fatalf("the fourth machine was not asked, and the build is %v", f.build(id).State)
				}
				f.duties()
				for _, a := range f.build(id).Clone().Attempts {
					if a.Active() && a.Round != build.RoundPanel {
						w := f.workerIndex(a.Worker)
						f.must(f.command(f.workers[w], build.TypeStart, &build.LeaseRef{Build: id, Lease: a.Lease(id)}))
						f.must(f.commitCommand(w, id, a.Lease(id), result("faa"[a.Seat:][:1], build.StatusExited)))
					}
				}
				f.open()
				f.tick(500)
			}
			fourth := f.build(id).Round(build.RoundPanel)[0]
			fail(f, f.workerIndex(fourth.Worker), &build.LeaseRef{Build: id, Lease: fourth.Lease(id)})
			if b := f.build(id); b.Verdict != build.Judged || b.Delivered != result2("a") {
				t.Fatalf("the build is %v: %s", b.State, b.Reason)
			}
			f.deliver(id)
			if points, _ := f.state().PenaltyPoints(f.build(id).Builder().Worker); points != 10 {
				t.Errorf("the lone dissenter has %d points, want 10", points)
			}
			f.same()
		})
	}
}

// Whatever the machines get, both implementations agree and no contradicted result is delivered: judged
// checks both for every build.
func TestRandomResultsAreNeverContradicted(t *testing.T) {
	longtest.Slow(t)
	rng := rand.New(rand.NewPCG(9, 9))
	seen := map[build.State]int{}
	for workers := 2; workers <= 9; workers++ {
		house := houseFarm(t, 0, workers)
		priced := newFarm(t, farmOptions{lane: build.LaneSpot, workers: 8, replicas: 1, drop: 100_000 * credit, stake: 10_000 * credit, seed: uint64(workers)})
		for range 25 {
			letters, had := "aabcT"[:2+rng.IntN(4)], map[int]int{}
			random := func(w int, a *build.Attempt) (string, build.Status) {
				if a.Round != build.RoundRecheck || rng.IntN(4) == 0 {
					had[w] = rng.IntN(len(letters))
				}
				return script(letters[had[w]:], "", "")(w, &build.Attempt{Round: build.RoundFirst})
			}
			seen[house.houseBuild(1+rng.Uint32N(uint32(min(4, workers-1))), random).Verdict]++
			id := priced.submit(0, priced.terms(build.LaneSpot))
			priced.auctioned(id, prices(8)...)
			seen[priced.finished(id, random).Verdict]++
		}
		house.same()
		priced.same()
	}
	for _, v := range []build.State{build.Agreed, build.Judged, build.NonDeterministic, build.EnvironmentDependent, build.Unverified} {
		if seen[v] == 0 {
			t.Errorf("no build ended %v", v)
		}
	}
}

// The builder of a priced pool is paid as before where its result gives way to a larger group's. So
// rivals gain nothing by agreeing against it.
func TestDisplacedBuilderIsPaid(t *testing.T) {
	for rules, delivered := range map[build.Rules]string{build.RulesGuarded: "a", build.NewestRules: "e"} {
		f, _ := spotUnder(t, rules)
		id := f.submit(0, f.terms(build.LaneSpot))
		f.auctioned(id, bids(8)...)
		if b := f.finished(id, script("abc", "add", "eeeee")); b.Delivered != result2(delivered) || b.Payment != bids(8)[0] {
			t.Errorf("rules %d: %v, paid %v: %s", rules, b.Verdict, b.Payment, b.Reason)
		}
	}
}

// A test that failed at random was blamed on the machines, although one worker had both results.
func TestABuildWithoutAPanelIsCalledFlakyIfAMachineHasTwoResults(t *testing.T) {
	for _, c := range []struct {
		rules          build.Rules
		first, recheck string
		flaky          bool
	}{{build.NewestRules, "abb", "aab", true}, {build.NewestRules, "abc", "abc", false}, {build.RulesSized, "abb", "aab", false}} {
		b := houseFarm(t, c.rules, 3).houseBuild(2, script(c.first, c.recheck, ""))
		if strings.HasPrefix(b.Reason, "flaky") != c.flaky {
			t.Errorf("rules %d, rechecks %s: the build is %v: %s", c.rules, c.recheck, b.Verdict, b.Reason)
		}
	}
}
