package scenarios

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	. "gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// redeclare registers all workers again, each with the class that it is given.
func (f *farm) redeclare(class func(i int) string) {
	f.t.Helper()
	for i, k := range f.workers {
		w, _ := f.state().Worker(build.AccountID(k))
		f.must(f.command(k, build.TypeRegister, &build.Register{
			Key: k, Name: w.Name, Pool: w.Pool, Operator: w.Operator, Machine: w.Machine, Class: class(i), Platforms: w.Platforms, Slots: w.Slots,
		}))
	}
}

// A result can still be challenged after every machine has got another stamp.
func TestChallengeComparesClassesWithoutStamps(t *testing.T) {
	stamped := func(class string) func(int) string {
		return func(i int) string { return build.Stamped(class, fmt.Sprint(i)) }
	}
	f, m, _ := oldResultUnder(t, 8, build.RulesAssured)
	f.redeclare(stamped("linux/amd64/host-other"))
	f.refused(build.CodeTooFew, f.command(f.requesters[1], build.TypeChallenge, m))
	f.redeclare(stamped("linux/amd64"))
	if b := f.contest(f.requesters[1], m, honest); b.Verdict != build.Upheld {
		t.Errorf("verdict %v: %s", b.Verdict, b.Reason)
	}

	f, m, _ = oldResultUnder(t, 8, build.RulesGuarded)
	f.redeclare(stamped("linux/amd64"))
	f.refused(build.CodeTooFew, f.command(f.requesters[1], build.TypeChallenge, m))
}

// tooledFarm is a farm whose worker i has the tools that letter i names, on a processor and a kernel of its own.
type tooledFarm struct {
	*farm
	lane  build.Lane
	tools string
}

func newTooledFarm(t *testing.T, lane build.Lane, tools string, under build.Rules) *tooledFarm {
	o := farmOptions{lane: lane, workers: len(tools), replicas: 2, seed: 3, under: under}
	if lane != build.LaneHouse {
		o.drop, o.stake = 100_000*credit, 20_000*credit
	}
	f := &tooledFarm{farm: newFarm(t, o), lane: lane}
	f.install(tools)
	if lane == build.LaneRate {
		f.standRates(f.asks())
	}
	return f
}

func (f *tooledFarm) install(tools string) {
	f.tools = tools
	f.redeclare(func(i int) string {
		return build.Stamped(fmt.Sprintf("linux/amd64/v3/cpu-%d/6.%[1]d/native/host-%c", i, tools[i]), fmt.Sprint(i))
	})
}

// asks make the last worker the cheapest.
func (f *tooledFarm) asks() map[int]askTerms {
	asks := map[int]askTerms{}
	for w := range f.workers {
		asks[w] = askTerms{1_000 - escrow.Credits(w), 1}
	}
	return asks
}

// compiles is a build whose result depends on the tools.
func (f *tooledFarm) compiles(w int, _ *build.Attempt) (string, build.Status) {
	return f.tools[w : w+1], build.StatusExited
}

// awarded takes a build to its award. In lanes with prices the last eligible worker wins it.
func (f *tooledFarm) awarded(changes ...func(*build.Terms)) ID {
	f.t.Helper()
	terms := f.terms(f.lane)
	for _, change := range changes {
		change(&terms)
	}
	switch f.lane {
	case build.LaneRate:
		terms = f.sized(1_000, changes...)
	case build.LaneLottery:
		f.must(f.ticketCommand(0, 1))
	case build.LaneSpot:
		terms.Budget = terms.MinBudget(&f.genesis.Params)
	}
	id := f.submit(0, terms)
	if f.lane == build.LaneBatch {
		open := f.seal("pool", f.asks())
		f.tick(max(1, f.market("pool").Epoch.Deadline-f.state().Now()))
		open()
	}
	f.duties()
	if f.lane.Auctions() {
		bids := make([]escrow.Credits, len(f.workers))
		for _, c := range f.build(id).Eligible {
			w := f.workerIndex(c.Worker)
			bids[w] = 2*credit - escrow.Credits(w)
		}
		f.auctioned(id, bids...)
	}
	return id
}

func (f *tooledFarm) ends(id ID, of outcome) *build.Build {
	f.t.Helper()
	for f.build(id).Verdict == 0 {
		f.run(id, of)
	}
	if f.build(id).State.Delivering() {
		f.deliver(id)
	}
	for f.build(id).State == build.Pricing {
		f.tick(10_000)
		f.duties()
	}
	return f.build(id)
}

// classesIn returns the tools of the workers that took part, each once.
func (f *tooledFarm) classesIn(b *build.Build) string {
	var all []byte
	for _, a := range b.Attempts {
		all = append(all, f.tools[f.workerIndex(a.Worker)])
	}
	slices.Sort(all)
	return string(slices.Compact(all))
}

// nobodyLost wants no worker with penalty points or less than it had at first.
func (f *tooledFarm) nobodyLost() {
	f.t.Helper()
	for i, k := range f.workers {
		id := build.AccountID(k)
		if points, _ := f.state().PenaltyPoints(id); points > 0 || f.balance(id) < f.genesis.Drop {
			f.t.Fatalf("with the tools %s, worker %d has %d points and %v credits", f.tools, i, points, f.balance(id))
		}
	}
}

var everyLane = []build.Lane{build.LaneSpot, build.LaneHouse, build.LaneBatch, build.LaneLease, build.LaneLottery, build.LaneRate}

// A newcomer with a newer compiler was convicted as a forger ten times.
func TestSmallClassGetsOnlyImages(t *testing.T) {
	for _, lane := range everyLane {
		f := newTooledFarm(t, lane, "aaaaaab", 0)
		id := f.awarded()
		f.snapshotRestore(1)
		if b := f.ends(id, f.compiles); b.Verdict != build.Agreed || f.classesIn(b) != "a" || b.Domains != 6 {
			t.Errorf("%v: %v among %d domains, with the tools %s", lane, b.Verdict, b.Domains, f.classesIn(b))
		}
		f.nobodyLost()
		f.same()
	}
	f := newTooledFarm(t, build.LaneSpot, "aaaaaab", 0)
	for _, k := range f.workers {
		f.must(f.command(k, build.TypeUpdate, &build.Update{Platforms: []string{build.PlatformHost, build.PlatformImages}}))
	}
	id := f.awarded(func(t *build.Terms) { t.Platform = "sha256:" + strings.Repeat("0", 64) })
	if b := f.ends(id, honest); b.Verdict != build.Agreed || f.builderOf(id) != 6 {
		t.Errorf("a build with an image is %v by worker %d", b.Verdict, f.builderOf(id))
	}
	f = newTooledFarm(t, build.LaneSpot, "aaaaaab", build.RulesAssured)
	if b := f.ends(f.awarded(), f.compiles); !b.Attempts[0].Slashed {
		t.Errorf("rules 9 have changed: %v", b.Verdict)
	}
}

func TestUpgradeMachineByMachine(t *testing.T) {
	for _, c := range []struct {
		lane    build.Lane
		workers int
		across  func(upgraded int) bool
	}{
		{build.LaneHouse, 3, func(n int) bool { return n == 1 || n == 2 }},
		{build.LaneHouse, 4, func(n int) bool { return n == 2 }},
		{build.LaneHouse, 6, func(int) bool { return false }},
		{build.LaneSpot, 6, func(n int) bool { return n > 0 && n < 6 }},
		{build.LaneRate, 8, func(n int) bool { return n > 2 && n < 6 }},
	} {
		f := newTooledFarm(t, c.lane, strings.Repeat("a", c.workers), 0)
		for n := range c.workers + 1 {
			f.install(strings.Repeat("b", n) + strings.Repeat("a", c.workers-n))
			if b := f.ends(f.awarded(), honest); b.Verdict != build.Agreed {
				t.Fatalf("%v, %s: a build that needs no tools is %v", c.lane, f.tools, b.Verdict)
			}
			for range 4 {
				before := f.balance(build.AccountID(f.requesters[0]))
				b := f.ends(f.awarded(), f.compiles)
				switch one := len(f.classesIn(b)) == 1; {
				case one && b.Verdict == build.Agreed:
				case !one && c.across(n) && b.Verdict == build.Unverified && b.Reason == build.ReasonToolsDiffer && f.left(0, before) == 0:
				default:
					t.Fatalf("%v, %s: %v with the tools %s, for %v", c.lane, f.tools, b.Verdict, f.classesIn(b), f.left(0, before))
				}
				f.nobodyLost()
			}
		}
		f.same()
	}
}

// All colluders can claim one class, so it has the stake of a pool of its size with the whole pool's colluders.
func TestClassBearsAllColluders(t *testing.T) {
	stake := func(tools string) (escrow.Credits, uint32) {
		f := newTooledFarm(t, build.LaneSpot, tools, 0)
		b := f.ends(f.awarded(func(t *build.Terms) { t.ValueAtRisk = 500 * credit }), honest)
		return b.Stake, b.Domains
	}
	alone, _ := stake("aaaaaaaaaaaaa") // 3 colluders
	if s, n := stake("aaaaaaaaaaaaab"); s <= alone || n != 13 {
		t.Errorf("beside one more domain the stake is %v among %d domains, and without it %v", s, n, alone)
	}
	f := newTooledFarm(t, build.LaneSpot, "aaaaaaaabb", 0)
	if n := f.ends(f.awarded(), honest).Domains; n != 10 { // 3 of 7 would both validate in 14 %
		t.Errorf("%d domains are eligible, want all 10", n)
	}
}

func TestTwoLargeClassesBothWork(t *testing.T) {
	f, seen := newTooledFarm(t, build.LaneHouse, "abababc", 0), map[string]int{}
	for range 12 {
		b := f.ends(f.awarded(), f.compiles)
		seen[b.Verdict.String()+" "+f.classesIn(b)]++
	}
	if len(seen) != 2 || seen["agreed a"] == 0 || seen["agreed b"] == 0 {
		t.Errorf("in a private pool: %v", seen)
	}
	four := func(t *build.Terms) { t.Validators, t.ValueAtRisk = 4, 10*credit }
	f = newTooledFarm(t, build.LaneSpot, strings.Repeat("a", 20), 0)
	var stake escrow.Credits
	for _, tools := range []string{"aaaaaaaaaaabbbbbbbbb", "bbbbbbbbbaaaaaaaaaaa"} {
		f.install(tools)
		b := f.ends(f.awarded(four), f.compiles)
		stake = b.Stake
		if b.Verdict != build.Agreed || b.Domains != 20 || f.classesIn(b) != tools[19:] {
			t.Errorf("%s: %v among %d domains, with the tools %s", tools, b.Verdict, b.Domains, f.classesIn(b))
		}
	}
	for w := range 9 { // the smaller class cannot shut out the larger by refusing its stake
		f.must(f.command(f.workers[w], build.TypeLimit, &build.Limit{Most: stake - 1}))
	}
	if b := f.ends(f.awarded(four), f.compiles); b.Verdict != build.Agreed || b.Domains != 11 {
		t.Errorf("%v among %d domains", b.Verdict, b.Domains)
	}
}

func TestLiarAboutItsClass(t *testing.T) {
	for _, c := range []struct {
		declared, results string
		slashed           bool
	}{
		{"baaaaaa", "baaaaax", true},  // within a class
		{"baaaaa", "aaaaax", true},    // across classes, refuted by four of its own
		{"bbbbaa", "bbbbba", false},   // the fifth claims the class of the honest builder, to have it convicted
		{"bbbbbaa", "bbbbbba", false}, // the same in a larger pool
		{"bbbaaa", "uvwxyz", false},   // made-up results split the panel, and earn no fees
	} {
		disputes := 0
		f := newTooledFarm(t, build.LaneSpot, c.declared, 0)
		for range 12 {
			b := f.ends(f.awarded(), func(w int, _ *build.Attempt) (string, build.Status) { return c.results[w : w+1], build.StatusExited })
			if b.Panelled {
				disputes++
			}
			if b.Attempts[0].Slashed != (c.slashed && b.Panelled) || !b.Attempts[0].Slashed && b.Reason != build.ReasonToolsDiffer {
				t.Fatalf("%+v: %v: %s", c, b.Verdict, b.Reason)
			}
		}
		if disputes == 0 {
			t.Errorf("%+v: no panel sat", c)
		}
		if !c.slashed {
			f.nobodyLost()
		}
	}
}

// A builder with a class of its own is never fined, so it must not hope that nobody looks.
func TestBuildAcrossClassesIsAlwaysValidated(t *testing.T) {
	f := newTooledFarm(t, build.LaneSpot, "aaaaab", 0)
	if b := f.ends(f.awarded(func(t *build.Terms) { t.SamplePPM = 20_000 }), f.compiles); b.Verdict != build.Unverified || b.Payment != 0 {
		t.Errorf("%v, paid %v", b.Verdict, b.Payment)
	}
}

// The class is fixed with the eligible workers. A result of other tools is neither compared nor an excuse.
func TestToolsChangeWhileABuildRuns(t *testing.T) {
	for _, lane := range []build.Lane{build.LaneHouse, build.LaneSpot, build.LaneRate} {
		for seat := range uint32(3) {
			f, changed := newTooledFarm(t, lane, "aaaaaaaa", 0), -1
			id := f.awarded()
			b := f.ends(id, func(w int, a *build.Attempt) (string, build.Status) {
				if a.Seat == seat && changed < 0 {
					changed = w
					f.install(f.tools[:w] + "b" + f.tools[w+1:])
				}
				return f.compiles(w, a)
			})
			at := slices.IndexFunc(b.Attempts, func(a build.Attempt) bool { return f.workerIndex(a.Worker) == changed })
			if b.Verdict != build.Agreed || b.Attempts[at].State != build.AttemptSilent {
				t.Errorf("%v, seat %d: %v, and the changed worker is %v", lane, seat, b.Verdict, b.Attempts[at].State)
			}
			if lane == build.LaneHouse {
				f.nobodyLost()
			}
		}
	}
	f := newTooledFarm(t, build.LaneSpot, "aaaaaaaa", 0)
	id := f.awarded()
	f.install("bbbbbaaa") // before the draw: they are passed over at no cost
	if b := f.ends(id, f.compiles); b.Verdict != build.Agreed || f.classesIn(b) != "a" {
		t.Errorf("%v with the tools %s", b.Verdict, f.classesIn(b))
	}
	f.nobodyLost()
}

func TestNewcomerValidatesWithinItsClass(t *testing.T) {
	for tools, want := range map[string]build.State{"aaaa": build.Agreed, "aaab": build.TooFew} {
		f := newTooledFarm(t, build.LaneHouse, tools, 0)
		f.draining(3, true)
		id := f.awarded()
		f.draining(3, false)
		changed := []byte(tools)
		changed[(f.builderOf(id)+1)%3] = 'c'
		f.install(string(changed))
		if b := f.ends(id, f.compiles); b.Verdict != want || want == build.TooFew && !b.Interrupted() {
			t.Errorf("%s: %v, want %v", tools, b.Verdict, want)
		}
	}
}

func TestDirectAnswerOfASmallClass(t *testing.T) {
	f := newTooledFarm(t, build.LaneHouse, "baaa", 0)
	pool, _ := f.state().Pool("pool")
	if s := f.state(); s.HasPeers(pool, f.worker(0), 2) || !s.HasPeers(pool, f.worker(1), 2) || !s.HasPeers(pool, f.worker(0), 3) {
		t.Error("the small class is asked beside a large one, or nobody is asked")
	}
	id := f.submit(0, f.namedTerms(0))
	f.duties()
	f.finishedShift(id, allHave("right"))
	if f.classesIn(f.build(id)) != "a" {
		t.Errorf("the tools %s took part", f.classesIn(f.build(id)))
	}
	f.refused(build.CodeRefused, f.refute(id, nil))
	f.wantRecord(0, 0)
}

func TestLeasedWorkerKeepsItsTools(t *testing.T) {
	f := newTooledFarm(t, build.LaneLease, "aaaaaaaaa", 0)
	w := f.buyLease(0, 2, 3*credit)
	f.install(f.tools)
	if f.worker(w).LeasedTo == (ID{}) {
		t.Fatal("the worker is not leased")
	}
	f.install(f.tools[:w] + "b" + f.tools[w+1:])
	if f.worker(w).LeasedTo != (ID{}) {
		t.Error("the lease goes on with tools for which the holder gets no builds")
	}
}

func TestChallengeComparesOnlyTools(t *testing.T) {
	f := newTooledFarm(t, build.LaneSpot, "aaaaaaaa", 0)
	log := f.certify()
	id := f.ends(f.awarded(), honest).ID
	f.duties()
	m := log.challengeOf(log.find(id))
	f.install("bbbbbbbb")
	f.refused(build.CodeTooFew, f.command(f.requesters[1], build.TypeChallenge, m))
	f.install("aaaaaaaa")
	if b := f.contest(f.requesters[1], m, honest); b.Verdict != build.Upheld {
		t.Errorf("verdict %v: %s", b.Verdict, b.Reason)
	}
}

// Three colluders left the largest class, so that it was too small. They then forged at no risk: a forgery that
// they did not confirm themselves counted as a difference between classes.
func TestValueAtRiskNeedsALargeClass(t *testing.T) {
	for tools, want := range map[string]build.Code{"aaaaaaaaaaabb": build.Done, "xyzaaaaaaaabb": build.CodeTooFew} {
		f := newTooledFarm(t, build.LaneSpot, tools, build.NewestRules)
		terms := f.terms(f.lane)
		terms.Validators, terms.ValueAtRisk = 2, 100*credit
		terms.Budget = terms.MinBudget(&f.genesis.Params)
		if out := f.send(f.command(f.requesters[0], build.TypeSubmit, &build.Submit{Terms: terms}))[0]; out.Code != want {
			t.Errorf("tools %s: %v %s, want %v", tools, out.Code, out.Detail, want)
		}
	}
}
