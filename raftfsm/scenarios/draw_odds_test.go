package scenarios

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"gavel/internal/assurance"
	"gavel/internal/testkit/longtest"
	. "gavel/raftfsm"
	"gavel/raftfsm/build"
)

// plot is a farm whose last workers collude. They forge each build of which one of them is the builder.
type plot struct {
	*tooledFarm
	colluders int
	terms     []func(*build.Terms)
	// refuses, unless nil, is what an honest worker does in place of building.
	refuses func(id ID, a *build.Attempt)
}

func newPlot(t *testing.T, lane build.Lane, workers, colluders int, under build.Rules) *plot {
	return &plot{tooledFarm: newTooledFarm(t, lane, strings.Repeat("a", workers), under), colluders: colluders}
}

func (p *plot) honest() int { return len(p.workers) - p.colluders }

// split returns a letter for each honest worker, and another for each colluder.
func (p *plot) split(honest, colluder string) string {
	return strings.Repeat(honest, p.honest()) + strings.Repeat(colluder, p.colluders)
}

// comeBack has every absent worker send a command.
func (p *plot) comeBack() {
	for w := range p.workers {
		if x := p.worker(w); x.Absent {
			p.must(p.command(p.workers[w], build.TypeUpdate, &build.Update{Platforms: x.Platforms, Draining: x.Draining}))
		}
	}
}

// play takes one build to its end. It returns the judge's assurance, and whether a forgery was delivered.
func (p *plot) play() (is assurance.Assurance, forged bool) {
	p.t.Helper()
	p.comeBack()
	id := p.awarded(p.terms...)
	for b := p.build(id); b.Verdict == 0; b = p.build(id) {
		at := slices.IndexFunc(b.Attempts, func(a build.Attempt) bool { return a.Active() })
		if at < 0 {
			p.duties()
			p.open()
			p.tick(500)
			continue
		}
		a := b.Attempts[at]
		w, content := p.workerIndex(a.Worker), "right"
		if w < p.honest() && p.refuses != nil {
			p.refuses(id, &a)
			continue
		}
		if w >= p.honest() && p.builderOf(id) >= p.honest() {
			content = "forged"
		}
		p.commits(id, &a, result(content, build.StatusExited))
	}
	b := p.ends(id, honest)
	return p.strictly(b), b.Delivers && b.Delivered == result2("forged")
}

func (f *farm) commits(id ID, a *build.Attempt, o build.Opening) {
	w := f.workerIndex(a.Worker)
	f.must(f.command(f.workers[w], build.TypeStart, &build.LeaseRef{Build: id, Lease: a.Lease(id)}))
	f.must(f.commitCommand(w, id, a.Lease(id), o))
}

func (f *farm) givesUp(id ID, a *build.Attempt) {
	f.must(f.command(f.workers[f.workerIndex(a.Worker)], build.TypeAbandon, &build.LeaseRef{Build: id, Lease: a.Lease(id)}))
}

// fallsSilent lets one assignment run out, while the build's other workers send heartbeats.
func (f *farm) fallsSilent(id ID, a *build.Attempt) {
	for f.build(id).Attempt(a.Lease(id)).Active() {
		for _, o := range slices.Clone(f.build(id).Attempts) {
			if o.Active() && o.Worker != a.Worker {
				f.must(f.command(f.workers[f.workerIndex(o.Worker)], build.TypeHeartbeat, &build.LeaseRef{Build: id, Lease: o.Lease(id)}))
			}
		}
		f.tick(f.genesis.Params.LeaseMillis / 2)
	}
}

// strictly returns the assurance of a settled build, with the draw that the judge has read from its transcript.
func (f *farm) strictly(b *build.Build) assurance.Assurance {
	a := b.Assurance()
	a.Draw = f.draws[b.ID]
	return a
}

// claims are the ways in which only the colluders are left for a build.
var claims = map[string]func(p *plot){
	"image": func(p *plot) {
		p.restart(p.split(".", "r"))
		p.terms = append(p.terms, inImage)
	},
	"profile": func(p *plot) {
		p.restart(p.split("n", "r"))
	},
	"draining": func(p *plot) {
		for w := range p.honest() {
			p.draining(w, true)
		}
	},
	"room": func(p *plot) {
		p.stateRooms(p.split("s", "L"))
		p.terms = append(p.terms, func(t *build.Terms) { t.InputBytes = 300 << 20 })
	},
	"stake": func(p *plot) {
		for w := range p.honest() {
			p.must(p.command(p.workers[w], build.TypeLimit, &build.Limit{Most: 1}))
		}
	},
	"giving up": func(p *plot) { p.refuses = p.givesUp },
	"silence":   func(p *plot) { p.refuses = p.fallsSilent },
	"limits": func(p *plot) {
		p.refuses = func(id ID, a *build.Attempt) { p.commits(id, a, result("", build.StatusOOM)) }
	},
}

// Three of twelve workers claimed tools of their own. They validated only each other, and each forgery passed a strict check.
func TestColludersGetNoClassOfTheirOwn(t *testing.T) {
	for _, under := range []build.Rules{build.RulesShared, build.RulesFair} {
		p := newPlot(t, build.LaneHouse, 12, 3, under)
		p.install(p.split("a", "b"))
		forgeries := 0
		for range 30 {
			is, forged := p.play()
			err := is.Meets(assurance.Strict())
			if forged {
				forgeries++
			}
			if forged != errors.Is(err, assurance.ErrNarrowed) || forged && !strings.Contains(err.Error(), "from 3 of the pool's 12") || !forged && (err != nil || is.Draw.Others != 8) {
				t.Errorf("rules %d, forged: %v, %+v: %v", under, forged, is.Draw, err)
			}
		}
		if (forgeries > 0) != (under == build.RulesShared) {
			t.Errorf("rules %d: the three forged %d builds", under, forgeries)
		}
	}
}

func TestNoClaimLeavesABuildToColluders(t *testing.T) {
	for _, c := range []struct {
		lane               build.Lane
		workers, colluders int
		claims             []string
	}{
		{build.LaneHouse, 12, 3, []string{"image", "profile", "draining"}},
		{build.LaneSpot, 24, 6, []string{"image", "profile", "draining", "room", "stake"}},
	} {
		for _, claim := range c.claims {
			p := newPlot(t, c.lane, c.workers, c.colluders, 0)
			claims[claim](p)
			is, forged := p.play()
			err := is.Meets(assurance.Strict())
			if !forged || !errors.Is(err, assurance.ErrNarrowed) || !strings.Contains(err.Error(), fmt.Sprintf("from %d of the pool's %d", c.colluders, c.workers)) {
				t.Errorf("%v, %s: forged: %v, %v", c.lane, claim, forged, err)
			}
		}
	}
}

// The honest workers cannot run the build, so seats pass on until colluders have them.
func TestGivingUpLeavesNoBuildToColluders(t *testing.T) {
	longtest.Slow(t)
	const builds = 200 // with 40, a chance of a tenth passes the bound below in one of 60 draws
	for _, lane := range []build.Lane{build.LaneHouse, build.LaneSpot} {
		for _, claim := range []string{"giving up", "silence", "limits"} {
			p := newPlot(t, lane, 12, 3, 0)
			claims[claim](p)
			if lane == build.LaneHouse {
				p.terms = append(p.terms, func(t *build.Terms) {
					t.Provisional = true
					t.Builder = build.AccountID(p.workers[11])
				})
			}
			forgeries, passed := 0, 0
			for range builds {
				is, forged := p.play()
				if !forged {
					continue
				}
				forgeries++
				if err := is.Meets(assurance.Strict()); err == nil {
					passed++
				} else if is.Verdict == assurance.Reproduced && !strings.Contains(err.Error(), "passed over") {
					t.Errorf("%v, %s: %v", lane, claim, err)
				}
			}
			t.Logf("%v, %s: %d forgeries, of which %d passed", lane, claim, forgeries, passed)
			if forgeries <= passed || passed > builds/5 { // twice p_max, for chance
				t.Errorf("%v, %s: of %d builds %d were forged, and %d of those passed", lane, claim, builds, forgeries, passed)
			}
		}
	}
}

// Two colluders drain while a third gets the build, and come back as newcomers when no drawn name is left.
func TestColludersGainNothingAsNewcomers(t *testing.T) {
	p := newPlot(t, build.LaneHouse, 12, 3, 0)
	p.draining(9, true)
	p.draining(10, true)
	p.refuses = func(id ID, a *build.Attempt) {
		p.draining(9, false)
		p.draining(10, false)
		p.givesUp(id, a)
	}
	if is, forged := p.play(); !forged || !errors.Is(is.Meets(assurance.Strict()), assurance.ErrNarrowed) {
		t.Errorf("forged: %v, with %+v", forged, is)
	}
}

func TestTheLargestClassTakesMoreValidators(t *testing.T) {
	for tools, want := range map[string]struct {
		class string
		seats int
	}{"aaaaabbbbccc": {"a", 3}, "aaaaaabbbccc": {"a", 2}, "aabbbbccdde": {"b", 3}, "aaabbccd": {"a", 2}} {
		f := newTooledFarm(t, build.LaneHouse, tools, 0)
		pool, _ := f.state().Pool("pool")
		for w := range f.workers {
			if got := f.state().HasPeers(pool, f.worker(w), 2); got != (tools[w:w+1] == want.class) {
				t.Errorf("%s: worker %d may give direct answers: %v", tools, w, got)
			}
			b := f.ends(f.awarded(func(t *build.Terms) {
				t.Provisional = true
				t.Builder = build.AccountID(f.workers[w])
			}), f.compiles)
			if err := f.strictly(b).Meets(assurance.Strict()); err != nil || f.classesIn(b) != want.class || len(b.Attempts) != 1+want.seats {
				t.Errorf("%s, worker %d named: %d runs with the tools %s: %v", tools, w, len(b.Attempts), f.classesIn(b), err)
			}
		}
		f.snapshotRestore(1)
		f.same()
	}
}

// A kind is the admin's word, so three large machines among twelve can be a pool of three.
func TestAKindNarrowsThePool(t *testing.T) {
	f := newTooledFarm(t, build.LaneHouse, strings.Repeat("a", 12), 0)
	f.must(f.kindCommand("large", 0, 1, 2))
	is := f.strictly(f.ends(f.awarded(func(t *build.Terms) { t.Kind = "large" }), honest))
	if err := is.Meets(assurance.Strict()); err != nil || is.Draw.Parties != 3 {
		t.Errorf("%+v: %v", is.Draw, err)
	}
}

func TestHonestFarmsPassWhileTheyGetNewTools(t *testing.T) {
	for _, workers := range []int{3, 4, 5, 12, 100} {
		f := newTooledFarm(t, build.LaneHouse, strings.Repeat("a", workers), 0)
		makes := f.compiles
		if workers < 5 {
			makes = honest
		}
		for n := range workers + 1 {
			if n > 0 {
				x := f.worker(n - 1)
				f.tools = strings.Repeat("b", n) + f.tools[n:]
				f.must(f.command(f.workers[n-1], build.TypeRegister, &build.Register{
					Key: f.workers[n-1], Name: x.Name, Pool: x.Pool, Operator: x.Operator, Machine: x.Machine, Class: "linux/amd64/v3/host-b", Platforms: x.Platforms, Slots: x.Slots,
				}))
			}
			for validators := range uint32(2) {
				b := f.ends(f.awarded(func(t *build.Terms) { t.Validators = 1 + validators }), makes)
				if err := f.strictly(b).Meets(assurance.Strict()); err != nil {
					t.Fatalf("%d of %d upgraded, %d validators: %v", n, workers, 1+validators, err)
				}
			}
		}
		f.nobodyLost()
	}
}

func TestHonestFarmsPassIfAWorkerFails(t *testing.T) {
	for lane, sizes := range map[build.Lane][]int{build.LaneHouse: {4, 5, 9, 12, 100}, build.LaneSpot: {7, 9, 12, 32}} {
		for _, workers := range sizes {
			for _, how := range []string{"drains", "dies", "gives up"} {
				if how == "gives up" && lane != build.LaneHouse {
					continue // a pool with prices adds no validator for it
				}
				p := newPlot(t, lane, workers, 0, 0)
				if how == "drains" {
					p.draining(0, true)
				}
				failed := how == "drains"
				p.refuses = func(id ID, a *build.Attempt) {
					switch {
					case failed || a.Seat == 0:
						p.commits(id, a, result("right", build.StatusExited))
						return
					case how == "dies":
						p.fallsSilent(id, a)
					default:
						p.givesUp(id, a)
					}
					failed = true
				}
				if is, _ := p.play(); !failed || is.Meets(assurance.Strict()) != nil {
					t.Errorf("%v, %d workers, one %s: %v", lane, workers, how, is.Meets(assurance.Strict()))
				}
			}
		}
	}
}

// A worker that has gone is not present, so a farm that has shrunk is a small farm.
func TestGoneWorkersAreNoParties(t *testing.T) {
	p := newPlot(t, build.LaneHouse, 12, 0, 0)
	for w := range 9 {
		p.must(p.leaves(w, build.LeaveGoodbye))
	}
	if is, _ := p.play(); is.Draw.Parties != 3 || is.Meets(assurance.Strict()) != nil {
		t.Errorf("%+v: %v", is.Draw, is.Meets(assurance.Strict()))
	}
}

func TestANarrowedResultAnswersOnlyWhileNoDrawIsBetter(t *testing.T) {
	p := newPlot(t, build.LaneHouse, 12, 3, 0)
	claims["draining"](p)
	terms := p.farm.terms(build.LaneHouse)
	terms.Cached = true
	id := p.submit(0, terms)
	p.duties()
	b := p.ends(id, honest)
	want := func(when string, answers bool) {
		t.Helper()
		cached := p.probe().Cached(b.Requester, &terms)
		if err := p.state().Meets(b, terms.Order()); cached != answers || errors.Is(err, assurance.ErrNarrowed) == answers {
			t.Errorf("%s: the farm's cache answers: %v, and the cache of actions says %v", when, cached, err)
		}
		if err := p.state().Meets(b, assurance.Order{}); err != nil {
			t.Errorf("%s: an order without verification gets no answer: %v", when, err)
		}
	}
	want("with the same three workers", true)
	p.draining(0, false)
	want("with a fourth", false)
	id = p.submit(0, terms)
	p.duties()
	b = p.ends(id, honest)
	want("after a new build", true)
}

// Rules 11 are released, so their cache in the farm state keeps answering until the admin switches.
func TestAnOlderNarrowedResultLeavesTheCaches(t *testing.T) {
	p := newPlot(t, build.LaneHouse, 12, 3, build.RulesShared)
	p.install(p.split("a", "b"))
	terms := p.namedTerms(11)
	terms.Cached = true
	b := p.ends(p.submit(0, terms), honest)
	if cached := p.probe().Cached(b.Requester, &terms); !cached || !errors.Is(p.state().Meets(b, terms.Order()), assurance.ErrNarrowed) {
		t.Errorf("the farm's cache answers: %v, and the cache of actions says %v", cached, p.state().Meets(b, terms.Order()))
	}
	p.must(p.rulesCommand(build.RulesFair, 3))
	if cached := p.probe().Cached(b.Requester, &terms); cached {
		t.Error("the farm's cache answers under rules 12")
	}
}

// An honest farm of rules 11 with two classes keeps its cache. The cache of actions asks with the lists of the transcript.
func TestAnOlderResultOfALargeClassAnswers(t *testing.T) {
	f := newTooledFarm(t, build.LaneHouse, "aaaaaaaabbbb", build.RulesShared)
	terms := f.namedTerms(11)
	id := f.submit(0, terms)
	f.run(id, honest)
	withLists := f.build(id).Clone()
	is := f.strictly(f.ends(id, honest))
	if err := errors.Join(is.Meets(assurance.Strict()), f.state().Meets(withLists, terms.Order())); err != nil || !strings.Contains(is.Draw.Describe(), "from 4 of the pool's 12") {
		t.Errorf("%s: %v", is.Draw.Describe(), err)
	}
}

// The shortlist follows from the builder's draw, which is in the log. That epoch stays secret until the verdict.
func TestTheShortlistStaysSecretAndKeepsTheOdds(t *testing.T) {
	f := newTooledFarm(t, build.LaneHouse, strings.Repeat("a", 100), 0)
	id := f.awarded()
	b := f.build(id)
	if b.Domains != 64 || !slices.Contains(f.probe().Secrets(), Secret{Subject: id}) {
		t.Fatalf("%d domains are listed, and the secrets are %v", b.Domains, f.probe().Secrets())
	}
	var first string
	for _, k := range f.workers {
		if w := build.AccountID(k); w != b.Builder().Worker {
			a := f.state().Assignments(w)
			sees := fmt.Sprintf("%+v, needed by %d", a, f.state().Needing(w))
			if first == "" {
				first = sees
			}
			if sees != first {
				t.Fatalf("one worker sees %s, and another %s", first, sees)
			}
		}
	}
	if d := f.strictly(f.ends(id, honest)).Draw; d.Parties != 100 || d.Others != 99 {
		t.Errorf("the draw is %+v", d)
	}
}

// A build of a private pool is drawn again, and every worker that is there has given it up before. It
// fails, and the second implementation of the rules, which the farm of the test asks about each settled
// build, agrees.
func TestADrawAmongThoseWhoFailed(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneHouse, workers: 3, replicas: 1, seed: 3})
	terms := f.terms(build.LaneHouse)
	terms.Validators = 1
	id := f.submit(0, terms)
	f.duties()
	tried := map[int]bool{}
	for n := range 2 {
		a := f.build(id).Builder()
		w := f.workerIndex(a.Worker)
		tried[w] = true
		for i := range 3 {
			if n == 1 && !tried[i] {
				f.draining(i, true)
			}
		}
		f.must(f.command(f.workers[w], build.TypeAbandon, &build.LeaseRef{Build: id, Lease: a.Lease(id)}))
	}
	for i := range tried {
		f.must(f.command(f.workers[i], build.TypeUpdate, &build.Update{Platforms: []string{"host"}}))
	}
	for range 3 {
		f.tick(1_000)
		f.duties()
	}
	if b := f.build(id); b.Verdict != build.Failed || b.AuctionNumber == 0 {
		t.Errorf("the build ended %s after %d draws", b.Verdict, b.AuctionNumber+1)
	}
}
