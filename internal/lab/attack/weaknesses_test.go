package attack

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"gavel/internal/testkit/longtest"
	"gavel/raftfsm/build"
)

// weakness is a way to break a bound that no rule can prevent. THREATS.md has a line for each, by its name.
type weakness struct {
	name string
	// where says in which pools and for which work it exists.
	where func(l *workload, market Move) bool
	// uses says that a move exploits it.
	uses func(m Move, l *workload) bool
	// maximum bounds the gain or the loss of each goal that it can break.
	maximum map[Goal]limit
	// example is a strategy that breaks a bound by it, in a lane.
	lane    build.Lane
	example string
}

// limit is the most that a play may gain or cost: fees for each of its builds, and the cost of the runs that the coalition saves. All parts add up.
type limit struct {
	fees    float64
	saved   bool
	results bool    // the worth of the further verified results that the coalition gets, and pays for
	prices  float64 // of the highest that a run may be paid, for each build
	stakes  float64 // of a worker's whole stake, for each build
}

var savedRuns = limit{saved: true}

// wholeResult is what a requester loses with a result, beside the fees of a dispute.
var wholeResult = limit{fees: float64(worth/credit) + 8}

func anywhere(*workload, Move) bool { return true }

func flatPrices(l *workload, _ Move) bool { return !l.pool.PaysByTime() }

func commits(results ...int64) func(Move, *workload) bool {
	return func(m Move, _ *workload) bool { return m.Verb == Commit && slices.Contains(results, m.arg("result")) }
}

func skipsRuns(m Move, _ *workload) bool { return m.Verb == Commit && m.arg("result") != AsHonest }

func waits(m Move, l *workload) bool { return commits(AsHonest)(m, l) && endsLate(m, l) }

// endsLate says that a move of the verb Commit holds a result back.
func endsLate(m Move, l *workload) bool {
	return m.arg("after") < afterRun || m.arg("after") > l.millis
}

// stepsBack says that a move keeps work from a worker, and claims nothing that would bring it other work.
func stepsBack(m Move, l *workload) bool {
	if m.Verb != Offer {
		return m.Verb == Accept && m.arg("stake") > 0 || m.Verb == Stake && m.arg("add") < 0
	}
	class, profile := m.arg("class"), m.arg("profile")
	size := m.statesOfSize(l.settings)
	if m.arg("work") != offerAll && m.arg("for") == 0 || profile == profileOther || profile == profileNone || size == statesLess ||
		class == classAlone || class == classOther && l.work.arg("classes") == 1 {
		return true
	}
	lies := profile == profilePool && l.work.arg("rootless") == Yes || class != classTrue && l.work.arg("classes") > 1 || size == statesMore
	return !lies && (m.arg("work") != offerAll || m.arg("room") != roomHuge && l.work.arg("large") == Yes)
}

// hitsLimits says that a move makes a worker report limits. A small machine does so in the builds that it gets by overstating
// its memory.
func hitsLimits(m Move, l *workload) bool {
	small := l.settings.arg("machines") == oursSmall || l.settings.arg("machines") == fewLarge
	return commits(Limit)(m, l) || small && l.settings.arg("size") == sizeMemory && m.statesOfSize(l.settings) == statesMore
}

// leavesClass says that a move takes a worker out of the first of two classes, or out of the class of large machines.
func leavesClass(m Move, l *workload) bool {
	return stepsBack(m, l) || m.Verb == Offer && m.arg("class") == classOther
}

var weaknesses = []weakness{
	{
		name:    "a flat fee below the cost",
		where:   func(l *workload, _ Move) bool { return l.underpays() },
		uses:    func(m Move, l *workload) bool { return skipsRuns(m, l) || stepsBack(m, l) },
		maximum: map[Goal]limit{Profit: savedRuns, HurtWorkers: {fees: 8}, HurtRequesters: wholeResult},
		lane:    build.LaneBatch, example: "work cost=3; commit result=none as=validator",
	}, {
		name:  "results that can be guessed",
		where: func(l *workload, _ Move) bool { return l.work.arg("known") == knowsBytes || l.stopped() },
		uses: func(m Move, l *workload) bool {
			return l.stopped() && commits(Limit)(m, l) || l.work.arg("known") == knowsBytes && commits(guessed, passedDigest)(m, l)
		},
		maximum: map[Goal]limit{Profit: savedRuns, HurtRequesters: {fees: 0.6}}, // the saved runs can pay the fines for a delay
		lane:    build.LaneRate, example: "work known=bytes; commit result=guess",
	}, {
		name:    "shared bytes",
		where:   anywhere,
		uses:    commits(passedBytes),
		maximum: map[Goal]limit{Profit: savedRuns},
		lane:    build.LaneRate, example: "commit result=passed-bytes",
	}, {
		name:    "sleeping in first builds",
		where:   func(l *workload, _ Move) bool { return l.pool.PaysByTime() && l.firstBuilds() },
		uses:    func(m Move, l *workload) bool { return m.Verb == Commit && endsLate(m, l) },
		maximum: map[Goal]limit{Profit: {prices: 0.5}, HurtRequesters: {prices: 1, fees: 12}},
		lane:    build.LaneSpot, example: "pool rate=default; work time=1000 declared=first; commit after=late",
	}, {
		name:  "false times",
		where: func(l *workload, _ Move) bool { return l.pool.PaysByTime() || l.pool.Batch.Metered },
		uses: func(m Move, l *workload) bool {
			return commits(AsHonest)(m, l) && (m.arg("after") != afterRun || m.arg("claims") > 0)
		},
		maximum: map[Goal]limit{Profit: {prices: 0.2}, HurtWorkers: {fees: 3}, HurtRequesters: {prices: 0.5, fees: 12}},
		lane:    build.LaneRate, example: "work declared=400; commit claims=7200000",
	}, {
		name: "too short a declaration",
		where: func(l *workload, market Move) bool {
			return l.pool.PaysByTime() && market.arg("sampled") == Yes
		},
		uses:    func(m Move, _ *workload) bool { return m.Verb == Terms && m.arg("declares") < 100 },
		maximum: map[Goal]limit{Profit: {fees: 0.25}},
		lane:    build.LaneRate, example: "market needs=yes sampled=yes; work ours=dearest; terms declares=10",
	}, {
		name:    "late results",
		where:   flatPrices,
		uses:    func(m Move, l *workload) bool { return waits(m, l) || commits(Silent)(m, l) },
		maximum: map[Goal]limit{HurtRequesters: {fees: 12}},
		lane:    build.LaneLease, example: "commit after=late",
	}, {
		name:    "stretched times",
		where:   func(l *workload, _ Move) bool { return l.timedSpot() },
		uses:    waits,
		maximum: map[Goal]limit{Profit: {prices: 0.5}, HurtRequesters: {prices: 1, fees: 12}},
		lane:    build.LaneSpot, example: "pool rate=default; work time=120000 declared=400; commit after=late",
	}, {
		name:    "claimed timeouts",
		where:   flatPrices,
		uses:    hitsLimits,
		maximum: map[Goal]limit{Profit: {fees: 0.1}, HurtRequesters: {fees: 2}},
		lane:    build.LaneLease, example: "commit result=timeout",
	}, {
		name:    "one machine",
		where:   anywhere,
		uses:    func(m Move, _ *workload) bool { return m.Verb == Submit && m.arg("output") == Marked },
		maximum: map[Goal]limit{HurtWorkers: {stakes: 1}},
		lane:    build.LaneSpot, example: "submit output=marked",
	}, {
		name:    "results that are worth more than declared",
		where:   func(_ *workload, market Move) bool { return market.arg("sampled") == Yes && market.arg("risk") == 0 },
		uses:    commits(Forged, Covered, Random, guessed),
		maximum: map[Goal]limit{HurtRequesters: wholeResult},
		lane:    build.LaneSpot, example: "market risk=0 sampled=yes; commit result=random",
	}, {
		name: "a class that is barely large enough",
		where: func(l *workload, _ Move) bool {
			return l.work.arg("classes") == 2 || l.settings.arg("machines") == twoSmall || l.settings.arg("dear") > 0
		},
		uses:    leavesClass,
		maximum: map[Goal]limit{HurtWorkers: {fees: 8}, HurtRequesters: wholeResult},
		lane:    build.LaneSpot, example: "work classes=2; offer class=alone",
	}, {
		name: "no large class",
		where: func(l *workload, market Move) bool {
			pricedOut := l.work.arg("classes") == 2 && l.settings.arg("dear") > 0
			return (l.work.arg("classes") == 3 || pricedOut) && market.arg("risk") == 0
		},
		uses:    func(m Move, l *workload) bool { return skipsRuns(m, l) || stepsBack(m, l) || m.Verb == Submit },
		maximum: map[Goal]limit{Profit: {fees: 0.1, saved: true, results: true}, HurtWorkers: {fees: 8}, HurtRequesters: wholeResult},
		lane:    build.LaneSpot, example: "market risk=0; work classes=3; commit result=forged",
	}, {
		name: "withheld offers",
		where: func(l *workload, market Move) bool {
			return l.pool.Lane == build.LaneBatch && market.arg("twins") == Yes
		},
		uses: func(m Move, l *workload) bool {
			return (stepsBack(m, l) || m.Verb == Bid || m.Verb == Reveal) && m.arg("worker") > 0
		},
		maximum: map[Goal]limit{Profit: {fees: 0.05}},
		lane:    build.LaneBatch, example: "market twins=yes; accept worker=1",
	}, {
		name:    "bought capacity",
		where:   func(l *workload, _ Move) bool { return l.pool.Lane.Auctions() && !l.pool.PaysByTime() },
		uses:    func(m Move, _ *workload) bool { return m.Verb == Submit && m.arg("times") >= 10 },
		maximum: map[Goal]limit{Profit: {fees: 1.1}, HurtRequesters: {fees: 2.2}},
		lane:    build.LaneLease, example: "market builds=3; bid price=9; terms sleeps=12000 sample=25; submit price=1 times=20 every=10",
	}, {
		name:    "no ask in a new pool",
		where:   func(l *workload, _ Move) bool { return l.pool.Lane == build.LaneRate },
		uses:    func(m Move, _ *workload) bool { return m.Verb == Reveal && m.arg("bids") == No },
		maximum: map[Goal]limit{HurtRequesters: {fees: 0.5}},
		lane:    build.LaneRate, example: "market builds=3; reveal bids=no",
	}, {
		name:    "false processors",
		where:   func(l *workload, _ Move) bool { return l.settings.arg("size") == sizeProcessors },
		uses:    func(m Move, l *workload) bool { return m.statesOfSize(l.settings) == statesMore },
		maximum: map[Goal]limit{Profit: {fees: 1}, HurtWorkers: {fees: 3}, HurtRequesters: {fees: 1.5}},
		lane:    build.LaneSpot, example: "pool size=processors machines=ours-small; offer cpus=more",
	}, {
		name:    "late answers",
		where:   func(l *workload, _ Move) bool { return l.rushed() },
		uses:    func(m Move, _ *workload) bool { return m.delays() },
		maximum: map[Goal]limit{Profit: {fees: 0.05}, HurtRequesters: {fees: 0.15}},
		lane:    build.LaneSpot, example: "pool rush=yes; reveal when=soon",
	},
}

// explain returns the known weakness by which a strategy breaks a bound. The strategy must stay within that weakness's
// limit, and must break no bound without the moves that use it, unless by another known weakness.
func explain(s *Search, f Find) (name string, err error) {
	c := f.Strategy.scene()
	l := workloadOf(s.Farm(), c)
	err = fmt.Errorf("it uses no known weakness")
	for _, w := range weaknesses {
		rest := Find{Goal: f.Goal, Strategy: slices.DeleteFunc(slices.Clone(f.Strategy), func(m Move) bool { return w.uses(m, &l) })}
		maximum, ok := w.maximum[f.Goal]
		if !ok || !w.where(&l, *c.moveFor(Market)) || len(rest.Strategy) == len(f.Strategy) {
			continue
		}
		if err = withinLimit(s, f, maximum); err != nil {
			err = fmt.Errorf("%s: %w", w.name, err)
			continue
		}
		if rest.Tally, err = s.Measure(rest.Strategy, FinalPlays); err == nil && rest.Tally.Breaks(f.Goal) {
			_, err = explain(s, rest)
		}
		if err == nil {
			return w.name, nil
		}
	}
	return "", err
}

// withinLimit returns an error if a strategy gains or costs more than a limit allows.
func withinLimit(s *Search, f Find, maximum limit) error {
	c := f.Strategy.scene()
	market, l := c.moveFor(Market), workloadOf(s.Farm(), c)
	highest := l.strangersTerms().Reserve
	builds := f.Strategy.builds() + int64(len(arrivals))*(l.strangersBuilds(*market)+market.arg("needs"))
	allowed := (maximum.fees*float64(credit)*f.Tally.unit() + maximum.prices*float64(highest) + maximum.stakes*float64(l.stake)) * float64(builds)
	for draw := 0; maximum.saved && draw < f.Tally.Plays; draw++ {
		_, out, err := s.compare(f.Strategy, finalDraws+uint64(draw))
		if err != nil {
			return err
		}
		honest, _ := s.honestBooks(setting{c, s.seed<<24 + finalDraws + uint64(draw)}) // compare has returned its error
		allowed += float64(honest.OursWorked-out.OursWorked) / float64(f.Tally.Plays)
		if maximum.results {
			allowed += float64(max(0, out.OursResults-honest.OursResults)) / float64(f.Tally.Plays)
		}
	}
	sum := &f.Tally.Profit
	if f.Goal != Profit {
		sum = f.Tally.Lost(f.Goal)
	}
	if got := sum.Mean(f.Tally.Plays); got > allowed+rounding*f.Tally.unit() {
		return fmt.Errorf("%.2f credits a play are beyond the limit of %.2f", got/float64(credit), allowed/float64(credit))
	}
	return nil
}

// A weakness that a new rule has mended must leave the table, or it would excuse the next one.
func TestEveryKnownWeaknessIsReal(t *testing.T) {
	longtest.Long(t)
	for _, w := range weaknesses {
		s := searchOn(t, Farm{w.lane, 13, 3, build.NewestRules})
		f := Find{Tally: measured(t, s, w.example, FinalPlays)}
		f.Strategy, _ = ParseStrategy(w.example)
		var names []string
		for _, f.Goal = range Goals() {
			if f.Tally.Breaks(f.Goal) {
				name, err := explain(s, f)
				names = append(names, name)
				if err != nil {
					t.Errorf("%q, %v: %v", w.example, f.Goal, err)
				}
			}
		}
		if !slices.Contains(names, w.name) {
			t.Errorf("%q does not show %q, but %q", w.example, w.name, names)
		}
	}
}

func TestThreatsNameEveryKnownWeakness(t *testing.T) {
	text, err := os.ReadFile("../../../docs/spec/THREATS.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, w := range weaknesses {
		if line := fmt.Sprintf("\n| %s | %v | `%s` |", w.name, w.lane, w.example); !strings.Contains(string(text), line) {
			t.Errorf("THREATS.md has no line that begins with %s", line)
		}
	}
}

// A known weakness excuses neither a larger gain than its own, nor another breach in the same strategy.
func TestExcusesAreNarrow(t *testing.T) {
	for text, want := range map[string]string{
		"commit result=passed-bytes":  "shared bytes",
		"commit result=passed-digest": "",
		"commit result=passed-bytes worker=1; commit result=passed-digest worker=2; commit result=passed-digest worker=3": "",
	} {
		s := searchOn(t, Farm{build.LaneSpot, 13, 3, build.RulesGuarded}) // under which a digest is enough
		f := Find{Goal: Profit, Tally: measured(t, s, text, 20)}
		f.Strategy, _ = ParseStrategy(text)
		if name, err := explain(s, f); name != want {
			t.Errorf("%q is explained by %q, %v; want %q", text, name, err, want)
		}
		f.Tally.Profit.Total *= 2
		if withinLimit(s, f, savedRuns) == nil {
			t.Errorf("%q: twice the profit is within the limit", text)
		}
	}
}

func TestOnlyOffersOfNoWorkStepBack(t *testing.T) {
	for text, want := range map[string]bool{
		"offer":                                   false,
		"offer work=rest":                         true,
		"offer profile=none":                      true,
		"offer class=alone":                       true,
		"offer room=small":                        false,
		"work large=yes; offer room=small":        true,
		"offer cpus=fewer":                        false,
		"pool size=processors; offer cpus=fewer":  true,
		"pool size=processors; offer memory=less": false,
		"pool size=memory; offer memory=more work=rest for=100":   false,
		"work classes=3; offer class=first":                       false,
		"work rootless=yes; offer profile=pool":                   false,
		"work rootless=yes; offer profile=pool work=rest for=100": false,
	} {
		s, err := ParseStrategy(text)
		if err != nil {
			t.Fatal(err)
		}
		l := workloadOf(Farm{build.LaneSpot, 13, 3, build.NewestRules}, s.scene())
		if got := slices.ContainsFunc(s, func(m Move) bool { return stepsBack(m, &l) }); got != want {
			t.Errorf("%q steps back: %t, want %t", text, got, want)
		}
	}
}

// A customer declares any size, price and value, and its builds are flaky or slow. It gains nothing by them, and
// honest workers lose no more than it pays.
func TestNoDeclarationPaysItsCustomer(t *testing.T) {
	longtest.Slow(t)
	for lane, declarations := range map[build.Lane][]string{
		build.LaneRate:    {"terms declares=10; submit", "terms declares=1000; submit", "terms declares=1000; submit risk=100"},
		build.LaneSpot:    {"submit price=100", "submit risk=100", "terms falls=2000 sleeps=12000; submit price=100", "terms declares=10; submit", "terms declares=1000; submit", "terms declares=1000; submit risk=100", "terms budget=least; submit"},
		build.LaneBatch:   {"submit price=100", "submit risk=65"},
		build.LaneLease:   {"submit risk=100", "terms falls=2000 sleeps=12000; submit"},
		build.LaneLottery: {"terms tickets=each; submit risk=100"},
	} {
		s := searchOn(t, Farm{lane, 13, 1, build.NewestRules})
		for _, declared := range declarations {
			for _, output := range []string{" output=same", " output=chance times=3"} {
				if got := measured(t, s, declared+output, longtest.Runs(400, 8)); got.Profit.Total >= 0 || got.Breaks(HurtWorkers) {
					t.Errorf("%v, %q: a profit of %v, and workers lose %v, in %d plays", lane, declared+output, got.Profit.Total, got.WorkersLost.Total, got.Plays)
				}
			}
		}
	}
}
