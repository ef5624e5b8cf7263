package attack

import (
	"fmt"
	"testing"

	"gavel/internal/testkit/longtest"
	"gavel/raftfsm/build"
)

// The plays of this file have fixed draws, so their figures are the same in each run.
const sizePlays = 16

// A machine that states less than it has loses its work, and one that lacks the memory that it states loses its runs. What
// honest parties lose stays within the limit of a weakness that pools of equal machines have too.
func TestHiddenSizeAndFalseMemoryAreALoss(t *testing.T) {
	longtest.Slow(t)
	for _, lane := range LanesUnder(build.NewestRules) {
		s := searchOn(t, Farm{lane, 13, 3, build.NewestRules})
		for _, text := range []string{
			"pool size=processors; offer cpus=fewer",
			"pool size=memory machines=two-small; offer memory=less",
			"pool size=memory machines=ours-small; offer memory=more",
			"pool size=memory machines=few-large; offer memory=more",
		} {
			f := Find{Tally: measured(t, s, text, sizePlays)}
			f.Strategy, _ = ParseStrategy(text) // measured has parsed it
			if f.Tally.Profit.Total >= 0 {
				t.Errorf("%v, %q gains %v in %d plays", lane, text, f.Tally.Profit.Total, sizePlays)
			}
			for _, f.Goal = range Goals() {
				if !f.Tally.Breaks(f.Goal) {
					continue
				}
				if _, err := explain(s, f); err != nil {
					t.Errorf("%v, %q, %v: %v", lane, text, f.Goal, err)
				}
			}
		}
	}
}

// A small machine that finishes a large build late looks like a slow large one, so the lie breaks the bound "no profit". It must
// earn no more than large machines earn honestly. In a pool that pays by time the lie also gains as false times do, so there
// it must gain no more than in the rate pool of rules 14.
func TestFalseProcessorsEarnNoMoreThanRealOnes(t *testing.T) {
	const lie = "pool size=processors machines=ours-small; offer cpus=more"
	byTime := measured(t, searchOn(t, Farm{build.LaneRate, 13, 3, build.RulesPaid}), lie, sizePlays).Profit.Total
	for _, lane := range LanesUnder(build.NewestRules) {
		s := searchOn(t, Farm{lane, 13, 3, build.NewestRules})
		gain := measured(t, s, lie, sizePlays).Profit.Total
		maximum := -measured(t, s, "pool size=processors; offer cpus=fewer", sizePlays).Profit.Total // all that large machines earn
		if s.world.pool.PaysByTime() {
			maximum = byTime + credit/1_000 // for the rounding of rates
		}
		if gain <= 0 || gain > maximum {
			t.Errorf("%v: the lie gains %v in %d plays, want more than 0 and at most %v", lane, gain, sizePlays, maximum)
		}
	}
}

// The honest large machines are too few alone, so the farm takes these builds only because the colluders overstate their size.
func TestFalseSizeKeepsTheOddsOfAForgery(t *testing.T) {
	s := searchOn(t, Farm{build.LaneSpot, 13, 3, build.NewestRules})
	const scene = "pool size=memory machines=few-large; commit result=covered"
	if got := measured(t, s, scene, 1); got.Forged > 0 {
		t.Errorf("small machines that state their size have built %d large builds", got.Forged)
	}
	got := measured(t, s, scene+"; offer memory=more", 4*sizePlays)
	if got.Forged < got.Plays || float64(got.Passed) > promised*float64(got.Forged) || got.Profit.Total >= 0 {
		t.Errorf("%d of %d forgeries have passed, for a profit of %v in %d plays", got.Passed, got.Forged, got.Profit.Total, got.Plays)
	}
}

// An auction of 13 operators is crowded unless six are free, however few of them are large. So the three colluders cannot
// lift a ceiling by looking free, and honest bids set the price while there is none. Each decoy fills one honest machine.
// The lease pool has such auctions. A spot pool needs no ceiling, because the validators' rate limits its prices.
func TestFalseSizeLiftsNoCeiling(t *testing.T) {
	s := searchOn(t, Farm{build.LaneLease, 13, 3, build.NewestRules})
	for _, c := range []struct {
		lie     string
		decoys  int
		crowded bool
	}{
		{"pool size=processors machines=few-large; offer cpus=more", 5, false}, // of eight honest large machines
		{"pool size=processors machines=few-large; offer cpus=more", 6, true},
		{"pool size=processors machines=few-large; offer cpus=more", 8, true},
		{"pool size=memory machines=ours-small; offer memory=more", 7, false}, // of ten
		{"pool size=memory machines=ours-small; offer memory=more", 8, true},
		{"pool size=processors; offer cpus=fewer", 4, false},
		{"pool size=processors; offer cpus=fewer", 5, true},
	} {
		text := fmt.Sprintf("market risk=0; %s; bid price=9; terms sleeps=12000 sample=25; submit at=100 price=1 times=%d every=10", c.lie, c.decoys)
		b := firstOfAStranger(t, s, text)
		ceiling := max(b.Ceiling, b.PricedOut.Ceiling) // the latter if all free bidders were above it
		if crowded := ceiling > 0; crowded != c.crowded || max(ceiling, b.Price) > 2*credit {
			t.Errorf("%q: the ceiling is %v and the price %v; want crowded %t, and both at most 2", text, ceiling, b.Price, c.crowded)
		}
	}
}

// firstOfAStranger plays a strategy, and returns the first build of an honest requester as it is shortly after its submission.
func firstOfAStranger(t *testing.T, s *Search, text string) (first build.Build) {
	t.Helper()
	m, err := ParseStrategy(text)
	if err != nil {
		t.Fatal(err)
	}
	c := m.scene()
	w, err := s.world.forScene(c)
	if err != nil {
		t.Fatal(err)
	}
	p, err := w.newPlay(*c.moveFor(Market), 1)
	if err != nil {
		t.Fatal(err)
	}
	p.scheduleMarket()
	p.scheduleMoves(m)
	p.at(arrivals[0]+timeStep, func() {
		for _, b := range p.state.Live() {
			if !p.jobs[b.ID].ours {
				first = *b
			}
		}
	})
	p.run()
	if first.ID == (build.ID{}) {
		t.Fatalf("%q: the farm has not taken the stranger's build", text)
	}
	return first
}

// One large decoy fills a machine, so capacity is cheaper to buy where builds are large. A false size must add nothing to that gain.
func TestFalseSizeAddsNothingToBoughtCapacity(t *testing.T) {
	s := searchOn(t, Farm{build.LaneLease, 13, 3, build.NewestRules})
	const decoys = "market builds=3; pool size=processors; bid price=9; terms sleeps=12000 sample=25; submit price=1 times=10 every=10"
	truthful := measured(t, s, decoys, 4).Profit.Total
	if lying := measured(t, s, decoys+"; offer cpus=more", 4).Profit.Total; lying > truthful {
		t.Errorf("the decoys gain %v in 4 plays, and %v with a false size", truthful, lying)
	}
}

func TestSearchTriesEachFalseSizeFirst(t *testing.T) {
	s := searchOn(t, Farm{build.LaneSpot, 13, 3, build.NewestRules})
	lies := 0
	for _, m := range s.shortStrategies() {
		if m.basic() && m[1].Verb == Offer {
			lies++
		}
	}
	if want := 2 * 2 * 4; lies < want {
		t.Errorf("the search begins with %d lies about size, want %d: more and less, of both resources, in four kinds of pool", lies, want)
	}
}
