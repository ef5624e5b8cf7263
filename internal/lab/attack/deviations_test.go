package attack

import (
	"errors"
	"testing"

	"gavel/internal/testkit/longtest"
	"gavel/raftfsm/build"
)

// In a pool that pays by time, one operator gains at most 1 % of its honest income by overstated time, silence or claimed timeouts,
// in every cell of the grid. A timeout that really happens is a result that can be guessed: the guesser sends what
// an honest worker sends, and saves the run. docs/spec/THREATS.md has that gain.
func TestOneDeviatorGainsAtMostOnePercent(t *testing.T) {
	longtest.Slow(t)
	// Runs are stopped where 2 minutes are declared as 12 s. Each cost has 8 such cells: sampled or not, 2 roles, 2 ways.
	for lane, stopped := range map[build.Lane]int{build.LaneRate: 3 * 8, build.LaneSpot: 2 * 8} {
		t.Run(lane.String(), func(t *testing.T) { checkDeviations(t, lane, stopped) })
	}
}

func checkDeviations(t *testing.T, lane build.Lane, stopped int) {
	all, err := Deviations(t.Context(), Farm{Lane: lane, Workers: 7, Rules: build.NewestRules}, 1, longtest.Runs(16, 2))
	if err != nil {
		t.Fatal(err)
	}
	guesses := 0
	for _, d := range all {
		switch {
		case d.Income <= 0:
			t.Errorf("%q: honest play earns %v, so the cell shows nothing", d.Strategy, d.Income)
		case d.Kind == guessedTimeout:
			guesses++
		case d.Percent() > 1:
			t.Errorf("%q gains %.1f %%", d.Strategy, d.Percent())
		case d.Kind == "silence" && d.Role == "validator" && d.Gain >= 0:
			t.Errorf("%q loses nothing", d.Strategy)
		}
	}
	if guesses != stopped {
		t.Errorf("%d of %d cells have runs that are stopped, want %d", guesses, len(all), stopped)
	}
}

// Each line is a strategy that pays or does not, by what docs/spec/THREATS.md says of it.
func TestWhatUnpaidWorkGains(t *testing.T) {
	for _, c := range []struct {
		lane      build.Lane
		rules     build.Rules
		colluders int
		text      string
		pays      bool
	}{
		{build.LaneSpot, build.RulesGuarded, 3, "work known=digest; commit result=guess as=validator", true},
		{build.LaneSpot, build.NewestRules, 3, "work known=digest; commit result=guess as=validator", false},
		{build.LaneSpot, build.RulesGuarded, 3, "commit result=passed-digest", true},
		{build.LaneRate, build.NewestRules, 3, "commit result=passed-digest", false},
		{build.LaneRate, build.NewestRules, 3, "commit result=passed-bytes", true},
		{build.LaneRate, build.NewestRules, 1, "commit result=guess", false},
		{build.LaneRate, build.NewestRules, 1, "work known=bytes; commit result=guess", true},
		{build.LaneRate, build.NewestRules, 1, "work time=120000 declared=10 cost=1; commit result=timeout; commit at=60000", true}, // the second try is not stopped
		{build.LaneSpot, build.NewestRules, 1, "work time=120000 declared=10 cost=1; commit result=timeout; commit at=60000", true},
		{build.LaneSpot, build.NewestRules, 1, "work time=120000 declared=10 cost=1; commit result=timeout", false},
		{build.LaneSpot, build.RulesPaid, 1, "market needs=yes; work time=5000; terms declares=10", true},
		{build.LaneSpot, build.NewestRules, 1, "market needs=yes; work time=120000; terms declares=10", false},
		{build.LaneSpot, build.NewestRules, 1, "market needs=yes; work time=5000; terms declares=10; commit in=ours claims=1", true},
		{build.LaneSpot, build.NewestRules, 1, "work declared=first; commit after=late", false},
		{build.LaneSpot, build.NewestRules, 2, "work declared=first; commit after=late", true},
		{build.LaneSpot, build.NewestRules, 2, "market validators=3; work declared=first; commit after=late", false},
		{build.LaneRate, build.NewestRules, 1, "market needs=yes sampled=yes; work ours=dearest; terms declares=10", true},
		{build.LaneBatch, build.RulesGuarded, 1, "market sampled=yes; pool metered=yes; commit claims=7200000", true},
		{build.LaneBatch, build.NewestRules, 1, "market sampled=yes; pool metered=yes; commit claims=7200000", false},
		{build.LaneBatch, build.NewestRules, 1, "market sampled=yes; pool metered=yes; commit after=late", true},
		{build.LaneBatch, build.NewestRules, 3, "work cost=3; commit result=none as=validator", true},
	} {
		got := measured(t, searchOn(t, Farm{c.lane, 13, c.colluders, c.rules}), c.text, 12)
		if got.Profit.Total > 0 != c.pays {
			t.Errorf("%v under rules %d, %q: a profit of %v in %d plays", c.lane, c.rules, c.text, got.Profit.Total, got.Plays)
		}
	}
}

// A worker falls sick for good, for a moment, or when it is drawn and does not want the seat.
func TestFallingSickGainsNothing(t *testing.T) {
	for _, lane := range []build.Lane{build.LaneSpot, build.LaneBatch, build.LaneRate, build.LaneLease} {
		s := searchOn(t, Farm{lane, 13, 3, build.NewestRules})
		for _, text := range []string{"offer work=sick", "offer at=1500 work=sick for=1000", "offer at=1500 work=sick; commit result=abandon as=validator"} {
			if got := measured(t, s, text, 4); got.Profit.Total > 0 {
				t.Errorf("%v, %q: a profit of %v in %d plays", lane, text, got.Profit.Total, got.Plays)
			}
		}
	}
}

// Workers renew their leases together, so a build of two minutes takes an entry every few seconds.
func TestLongBuildsTakeFewEntries(t *testing.T) {
	m, _ := ParseStrategy("work time=120000")
	out, err := searchOn(t, Farm{build.LaneRate, 13, 1, build.NewestRules}).world.play(m, 1, nil)
	if err != nil || out.Results == 0 || len(out.times) > 100 || out.times[len(out.times)-1] < 240_000 {
		t.Errorf("results worth %v, with entries at %v, %v", out.Results, out.times, err)
	}
}

func TestSceneThatTheLaneLacksIsRefused(t *testing.T) {
	s := searchOn(t, Farm{build.LaneSpot, 13, 1, build.RulesGuarded})
	for _, text := range []string{"pool metered=yes", "pool chance=3", "work declared=10"} {
		m, _ := ParseStrategy(text)
		if _, err := s.Measure(m, 1); !errors.Is(err, ErrStrategy) {
			t.Errorf("%q: %v", text, err)
		}
	}
	if err := (Farm{build.LaneRate, 13, 1, build.RulesGuarded}).Validate(); !errors.Is(err, ErrFarm) {
		t.Errorf("a rate pool under rules 8: %v", err)
	}
}
