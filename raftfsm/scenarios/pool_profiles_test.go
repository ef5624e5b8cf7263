package scenarios

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"gavel/internal/assurance"
	. "gavel/raftfsm"
	"gavel/raftfsm/build"
)

func inImage(t *build.Terms) { t.Platform = "sha256:" + strings.Repeat("1", 64) }

var owners2, oneUser2 = build.Profile{Number: 2}, build.Profile{Number: 2, OneUser: true}

// profilesByLetter names sandboxes: r has root, u has none, o is an old release, and n gives only number 2.
// R and U are like r and u, but give both numbers.
var profilesByLetter = map[byte][]build.Profile{
	'r': withRoot, 'u': withoutRoot, 'o': {}, 'n': {owners2},
	'R': {owners2, oneUser2, owners1, oneUser1}, 'U': {oneUser2, oneUser1},
}

// statement is the registration of worker w with the sandbox that a letter names.
func (f *farm) statement(w int, sandbox byte) build.Command {
	x := f.worker(w)
	return f.command(f.workers[w], build.TypeRegister, &build.Register{
		Key: f.workers[w], Name: x.Name, Pool: x.Pool, Operator: x.Operator, Machine: x.Machine, Class: x.Class,
		Platforms: []string{build.PlatformHost, build.PlatformImages}, Slots: x.Slots, Sandbox: build.Sandbox{Profiles: profilesByLetter[sandbox]},
	})
}

// restart registers worker i with the sandbox that letter i names. A dot leaves it alone.
func (f *farm) restart(sandboxes string) {
	f.t.Helper()
	for w := range sandboxes {
		if sandboxes[w] != '.' {
			f.must(f.statement(w, sandboxes[w]))
		}
	}
}

func (f *farm) wantProfile(want build.Profile, wantFixed bool) {
	f.t.Helper()
	if p, fixed := f.state().Profile("pool"); p != want || fixed != wantFixed {
		f.t.Fatalf("the pool has the profile %v, fixed %v; want %v, %v", p, fixed, want, wantFixed)
	}
}

func profiledFarm(t *testing.T, lane build.Lane, sandboxes string) *tooledFarm {
	f := newTooledFarm(t, lane, strings.Repeat("a", len(sandboxes)), 0)
	f.restart(sandboxes)
	return f
}

func (f *farm) eligible(b *build.Build, w int) bool {
	return slices.ContainsFunc(b.Eligible, func(c build.Candidate) bool { return c.Worker == build.AccountID(f.workers[w]) })
}

// Honest sellers without root, or with an older release, were convicted as forgers. The last worker is the cheapest.
func TestOnlyWorkersWithTheProfileGetABuild(t *testing.T) {
	for _, lane := range []build.Lane{build.LaneHouse, build.LaneSpot, build.LaneRate, build.LaneBatch, build.LaneLottery} {
		for _, c := range []struct {
			last        string
			image, gets bool
		}{{"u", true, false}, {"u", false, lane == build.LaneHouse}, {"o", false, lane == build.LaneHouse}, {"n", false, false}} {
			f := profiledFarm(t, lane, "rrrrrrr"+c.last)
			id := f.awarded(func(t *build.Terms) {
				if c.image {
					inImage(t)
				}
			})
			if l := f.state().Assignments(f.build(id).Builder().Worker).Leases[0]; l.Profile != owners1 || f.eligible(f.build(id), 7) != c.gets {
				t.Errorf("%v, %+v: the assignment has the profile %v, or the last worker's eligibility is wrong", lane, c, l.Profile)
			}
			if b := f.ends(id, honest); b.Verdict != build.Agreed {
				t.Errorf("%v, %+v: %v", lane, c, b.Verdict)
			}
			f.snapshotRestore(1)
		}
	}
}

func TestFirstWorkersChooseTheProfile(t *testing.T) {
	switched := func() *tooledFarm {
		f := newTooledFarm(t, build.LaneSpot, "aaaaaaaa", build.RulesTolerant)
		f.refused(build.CodeMalformed, f.statement(0, 'r')) // as the release of rules 10 does
		f.refused(build.CodeMalformed, f.setPool(build.SetPool{Profile: owners1}))
		f.wantProfile(build.Profile{}, false)
		f.must(f.rulesCommand(build.RulesShared, 3))
		return f
	}
	for sandboxes, want := range map[string]build.Profile{"rrrrrrrr": owners1, "rrrrrrru": oneUser1, "urrrrrrr": oneUser1, "nnrrrrrr": owners1} {
		f := switched()
		f.restart(sandboxes)
		f.wantProfile(want, true)
		f.restart("uuuuuuuu")
		f.wantProfile(want, true)
	}
	f := switched()
	f.refusedFor("sandbox profile 1 do not count: there are 8", f.command(f.requesters[0], build.TypeSubmit, &build.Submit{Terms: f.terms(build.LaneSpot)}))
	f.restart("rrrrrrr.")
	f.wantProfile(owners1, false)
	f.snapshotRestore(1)
	f.tick(firstWorkersMillis)
	f.restart(".......u") // a seller that upgrades later changes nothing
	f.wantProfile(owners1, true)

	f = switched() // farm time stands still on an idle farm, and a stranger must change nothing there either
	f.restart("rrrrrrr.")
	if pool, _ := f.state().Pool("pool"); f.state().ProfileOpen(pool) {
		t.Error("a newcomer is told that it can change the profile")
	}
	f.comes(0, f.reusable(0, 1, 0))
	f.wantProfile(owners1, true)
}

// A seller with one processor was slashed for a build that recorded nproc.
func TestNewPoolWithPricesTakesTheSecondProfile(t *testing.T) {
	for _, c := range []struct {
		lane        build.Lane
		rules       build.Rules
		sandboxes   string
		empty, want build.Profile
	}{
		{build.LaneSpot, build.RulesSized, "RRRRRRRR", owners2, owners2},
		{build.LaneRate, build.RulesSized, "RURRRRRR", owners2, oneUser2},
		{build.LaneSpot, build.RulesSized, "RrRRRRRR", owners2, owners1}, // a first worker of an earlier release
		{build.LaneSpot, build.RulesSized, "RRRRRRRr", owners2, owners2}, // that worker comes too late
		{build.LaneHouse, build.RulesSized, "RRR", owners1, owners1},
		{build.LaneHouse, build.RulesSized, "UUU", owners1, oneUser1},
		{build.LaneSpot, build.RulesFair, "rrrrrrrr", owners1, owners1},
		{build.LaneHouse, build.RulesFair, "RRR", owners1, owners2}, // so workers must not state number 2 under these rules
	} {
		t.Run(fmt.Sprint(c.lane, "/", c.rules, "/", c.sandboxes), func(t *testing.T) {
			f := newFarm(t, farmOptions{lane: c.lane, replicas: 2, under: c.rules})
			f.wantProfile(c.empty, false)
			for n := range c.sandboxes {
				v, k, name := f.reusable(n, 1, 0), key("new worker", n), fmt.Sprint("new-", n)
				f.must(f.workerJoins(n, v, nil))
				f.must(f.command(k, build.TypeRegister, &build.Register{
					Key: k, Name: name, Pool: "pool", Operator: v.Operator, Machine: name, Class: "linux/amd64", Slots: 1,
					Platforms: []string{build.PlatformHost, build.PlatformImages}, Sandbox: build.Sandbox{Profiles: profilesByLetter[c.sandboxes[n]]},
				}))
			}
			f.wantProfile(c.want, true)
			f.snapshotRestore(1)
			f.same()
		})
	}
}

func TestSwitchOfRulesKeepsTheProfileNumber(t *testing.T) {
	for name, c := range map[string]struct {
		from    build.Rules
		workers int
	}{
		"fixed": {build.RulesFair, 8}, "open": {build.RulesFair, 2}, "without workers": {build.RulesFair, 0},
		"before profiles": {build.RulesTolerant, 8},
	} {
		t.Run(name, func(t *testing.T) {
			f := newTooledFarm(t, build.LaneSpot, strings.Repeat("a", c.workers), c.from)
			f.must(f.rulesCommand(build.RulesSized, 3))
			f.wantProfile(owners1, name == "fixed")
			f.snapshotRestore(1)
			for w := range c.workers {
				f.must(f.statement(w, 'R'))
				if p, _ := f.state().Profile("pool"); p != owners1 {
					t.Fatalf("the pool has the profile %v after %d workers have stated number 2", p, w+1)
				}
			}
			f.must(f.setPool(build.SetPool{Profile: owners2}))
			f.wantProfile(owners2, true)
			f.same()
		})
	}
}

// Six of twenty workers once kept a pool for themselves, by stating a profile of their own first.
func TestAMinorityDoesNotFixTheProfile(t *testing.T) {
	f := newTooledFarm(t, build.LaneSpot, strings.Repeat("a", 14), build.RulesTolerant)
	f.must(f.rulesCommand(build.RulesShared, 3))
	f.restart("nnnnnn")
	f.tick(firstWorkersMillis)
	f.restart("n")
	f.wantProfile(build.Profile{Number: 2}, false)
	f.restart("......rrrrrrrr")
	f.wantProfile(owners1, true)
}

// Workers of an earlier release keep owners if they are root, and the farm cannot know. The upgraded ones are the best guess.
func TestAPrivatePoolWithOldWorkersTakesWhatMostNewOnesPrefer(t *testing.T) {
	for sandboxes, want := range map[string]build.Profile{"rru..": owners1, "ruu..": oneUser1, "rrrru": oneUser1} {
		f := newTooledFarm(t, build.LaneHouse, "aaaaa", build.RulesTolerant)
		f.must(f.rulesCommand(build.RulesShared, 3))
		f.restart(sandboxes)
		if got, _ := f.state().Profile("pool"); got != want {
			t.Errorf("%s: the pool takes %v, want %v", sandboxes, got, want)
		}
	}
}

func TestWaitingBuildTakesTheProfileOfTheFirstWorkers(t *testing.T) {
	f := newTooledFarm(t, build.LaneHouse, "aaa", build.RulesTolerant)
	f.must(f.rulesCommand(build.RulesShared, 3))
	id := f.submit(0, f.terms(build.LaneHouse))
	f.restart("uuu")
	if f.build(id).Profile != oneUser1 {
		t.Errorf("the build has the profile %v, which no worker gives", f.build(id).Profile)
	}
}

// The first build of an empty pool expired beside the workers without root that came for it.
func TestBuildInAnEmptyPoolTakesTheProfileOfWorkersThatComeLater(t *testing.T) {
	for rules, want := range map[build.Rules]build.Profile{build.RulesFair: owners1, build.NewestRules: oneUser1} {
		f := newFarm(t, farmOptions{lane: build.LaneHouse, replicas: 2, under: rules})
		v := f.reusable(0, 3, 0)
		terms := f.terms(build.LaneHouse)
		inImage(&terms)
		id := f.submit(0, terms)
		for n := range 3 {
			f.must(f.statement(f.comes(n, v), 'u'))
		}
		f.duties()
		if b := f.build(id); b.Profile != want || (b.Builder() != nil) != (want == oneUser1) {
			t.Errorf("rules %d: the build is %v, with the profile %v", rules, b.State, b.Profile)
		}
		f.same()
	}
}

func TestAdminSetsTheProfile(t *testing.T) {
	f := profiledFarm(t, build.LaneSpot, "rrrrrrrr")
	before := f.awarded()
	f.must(f.setPool(build.SetPool{Profile: oneUser1}))
	if b := f.ends(before, honest); b.Profile != owners1 || f.state().Meets(b, assurance.Order{}) != nil {
		t.Errorf("an earlier build without an image has the profile %v, or no longer answers", b.Profile)
	}
	f.must(f.setPool(build.SetPool{Profile: owners1}))
	f.restart(".....uuu")
	terms := f.terms(build.LaneSpot)
	inImage(&terms)
	f.refusedFor("gavel pool set pool --sandbox-profile 1-one-user", f.command(f.requesters[0], build.TypeSubmit, &build.Submit{Terms: terms}))
	f.must(f.setPool(build.SetPool{Profile: oneUser1}))
	f.refusedFor("worker-6, worker-7, worker-8", f.setPool(build.SetPool{Profile: owners1}))
	f.refused(build.CodeTooFew, f.setPool(build.SetPool{Profile: build.Profile{Number: 2}}))
	after := f.ends(f.awarded(inImage), honest)
	if after.Profile != oneUser1 || f.state().Meets(after, assurance.Order{}) != nil {
		t.Errorf("a later build has the profile %v, or does not answer", after.Profile)
	}
	f.restart("rrrrrrrr")
	f.must(f.setPool(build.SetPool{Profile: owners1}))
	if err := f.state().Meets(after, assurance.Order{}); !errors.Is(err, assurance.ErrProfile) {
		t.Errorf("a result without owners answers a pool with owners: %v", err)
	}
}

func TestProfileChangesWhileABuildRuns(t *testing.T) {
	for seat := range uint32(3) {
		f, changed := profiledFarm(t, build.LaneSpot, "rrrrrrrr"), -1
		b := f.ends(f.awarded(inImage), func(w int, a *build.Attempt) (string, build.Status) {
			if a.Seat == seat && changed < 0 {
				changed = w
				f.must(f.statement(w, "uou"[seat]))
				return "other owners", build.StatusExited
			}
			return honest(w, a)
		})
		a := b.Attempts[slices.IndexFunc(b.Attempts, func(a build.Attempt) bool { return f.workerIndex(a.Worker) == changed })]
		if b.Verdict != build.Agreed || a.State != build.AttemptSilent || a.Slashed {
			t.Errorf("seat %d: %v, and the changed worker is %v", seat, b.Verdict, a.State)
		}
	}
	f := profiledFarm(t, build.LaneSpot, "rrrrrrrr")
	id := f.awarded(inImage)
	forger := f.builderOf(id)
	b := f.ends(id, func(w int, a *build.Attempt) (string, build.Status) {
		if w == forger {
			return "forged", build.StatusExited
		}
		f.must(f.statement(forger, 'u')) // after its commitment
		return honest(w, a)
	})
	if b.Verdict != build.Judged || !b.Builder().Slashed {
		t.Errorf("a forger escapes by another statement: %v", b.Verdict)
	}
}

func TestChallengeKeepsTheProfile(t *testing.T) {
	f, m, _ := oldResult(t, 12)
	r := f.certify()
	f.restart("nnnnnnnnnnnn")
	f.must(f.setPool(build.SetPool{Profile: build.Profile{Number: 2}}))
	f.refused(build.CodeTooFew, f.command(f.requesters[1], build.TypeChallenge, m))
	f.restart("rrrrrrrrnnnn")
	b := f.contest(f.requesters[1], m, func(w int, a *build.Attempt) (string, build.Status) {
		if w >= 8 {
			t.Errorf("worker %d sits on the panel without the build's profile", w)
		}
		return honest(w, a)
	})
	if b.Profile != owners1 || b.Verdict != build.Upheld || r.find(b.ID) == nil {
		t.Errorf("the challenge has the profile %v, and ends %v", b.Profile, b.Verdict)
	}
}

func TestLeasedWorkerKeepsItsProfile(t *testing.T) {
	f := profiledFarm(t, build.LaneLease, "uuurrrrrrr")
	w := f.buyLease(0, 2, credit)
	if w < 3 || f.worker(w).LeasedTo == (ID{}) {
		t.Fatalf("worker %d is leased to %x", w, f.worker(w).LeasedTo)
	}
	f.must(f.statement(w, 'u'))
	if f.worker(w).LeasedTo != (ID{}) {
		t.Error("a worker that no longer gives the profile keeps its rent")
	}
}

func TestDirectAnswerOfAnotherProfileIsNotRefuted(t *testing.T) {
	f := houseFarm(t, 0, 4)
	f.tick(1)
	f.must(f.setPool(build.SetPool{Profile: oneUser1}))
	f.refusedFor("sandbox profile", f.refute(f.answeredShift(allHave("right")), nil))
	f.tick(answerMillis + 1)
	f.must(f.refute(f.answeredShift(allHave("right")), nil))
}
