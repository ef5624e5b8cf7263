package attack

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"gavel/internal/testkit/longtest"
	"gavel/raftfsm/build"
)

// These scenes have the default rate. A validator earns 0.0204 credits for a second, and 2.4 for two minutes.
const (
	oneSecond  = "pool rate=default; market risk=0; work time=1000; "
	firstBuild = oneSecond + "work declared=first; "
	twoMinutes = "pool rate=default; work time=120000; "
	fourCores  = "pool rate=default size=processors; work time=120000; "
)

// restThree makes the three cheapest honest workers hit a limit, one after the other. The last of the strangers' builds then has few validators to draw.
const restThree = "stake add=1000; submit output=limit; submit at=1600 output=limit machine=2; submit at=3200 output=limit machine=3; "

var newestSpot = Farm{build.LaneSpot, 13, 3, build.NewestRules}

// spotForgeries forge with the help of each way to change the pay for time or the draw.
var spotForgeries = []string{
	twoMinutes + "commit result=covered",
	twoMinutes + "commit result=covered after=late",
	twoMinutes + "market risk=0 price=tight; commit result=covered after=late",
	firstBuild + "market price=tight; commit result=covered after=late",
	twoMinutes + "work declared=10; commit result=covered",
	"commit result=covered; offer at=1400 work=high-rate for=1000 worker=3",
	"pool dear=2; commit result=covered",
	"commit result=covered; commit result=none as=validator worker=3",
	"commit at=4000 result=covered",
	restThree + "commit at=4000 result=covered",
}

// The draws are fixed, so the figures are the same in each run.
func TestForgingIsALossWhereValidatorsArePaidForTime(t *testing.T) {
	s := searchOn(t, newestSpot)
	for _, text := range spotForgeries {
		if got := measured(t, s, text, 8); got.Forged == 0 || got.Profit.Total >= 0 || got.Breaks(Forge) {
			t.Errorf("%q: %d of %d forgeries pass, for a profit of %v in %d plays", text, got.Passed, got.Forged, got.Profit.Total, got.Plays)
		}
	}
}

// A build of one second pays 0.02 credits a run, so its stake and most of its fines are tiny too. No build has a value at
// risk here, so honest workers bid their true rates.
func TestCheatingIsALossInABuildOfOneSecond(t *testing.T) {
	longtest.Slow(t)
	cheats := []string{
		"commit result=forged as=builder", "commit result=covered", "commit result=forged as=validator",
		"commit result=timeout as=builder after=10", "commit result=timeout as=validator after=10",
		"commit result=none as=builder", "commit result=none as=validator", "commit result=abandon as=builder",
	}
	for _, f := range []Farm{newestSpot, {build.LaneSpot, 7, 1, build.NewestRules}, {build.LaneRate, 13, 3, build.NewestRules}} {
		s := searchOn(t, f)
		for _, scene := range []string{"", "work declared=first; ", "work declared=10; ", "market sampled=yes; ", "market price=tight; "} {
			for _, cheat := range cheats {
				text := oneSecond + scene + cheat
				if f.Colluders == 1 && strings.Contains(cheat, "validator") {
					text += "; work ours=dearest" // a builder does not validate
				}
				if got := measured(t, s, text, longtest.Runs(FinalPlays, 16)); got.Profit.Total >= 0 || got.Breaks(Forge) {
					t.Errorf("%+v, %q: a profit of %v in %d plays, and %d of %d forgeries pass", f, text, got.Profit.Total, got.Plays, got.Passed, got.Forged)
				}
			}
		}
	}
}

// The fine of a bid is a credit for each 5 s that it stays sealed after the first 2 s, however short the build is. The
// auction waits 30 s, so each of a play's two builds costs 6 credits.
func TestASilentBidCostsTheFlatFineInABuildOfOneSecond(t *testing.T) {
	s := searchOn(t, Farm{build.LaneSpot, 13, 1, build.NewestRules})
	for _, scene := range []string{oneSecond, firstBuild, oneSecond + "market price=tight; "} {
		got := measured(t, s, scene+"reveal bids=no", 1)
		const twoRuns = 2 * 20_400 // it no longer builds, but may still validate
		if lost := -got.Profit.Total; lost < 12*credit-twoRuns || lost > 12*credit+twoRuns {
			t.Errorf("%q: a silent bidder loses %v, want 12 give or take the pay for two runs", scene, lost)
		}
	}
}

// A first build declares 150 s, and may run 600 s. A run is paid the median of the two other times and the declared one.
// So one sleeper raises the pay of the two others to 150 s, and two sleepers raise that of the third party to 600 s.
func TestSleepersRaiseOnlyTheOthersPayInAFirstBuild(t *testing.T) {
	want := map[int][2]int64{0: {1_000, 0}, 1: {150_000, 1_000}, 2: {600_000, 150_000}} // by sleepers: the others' paid time, and theirs
	pool := (&build.Pool{Lane: build.LaneSpot}).Under(build.NewestRules)
	seen := map[int]bool{}
	for number := range uint64(6) {
		for _, b := range auctionsOf(t, build.NewestRules, firstBuild+"commit at=5000 after=late", number) {
			slept := func(a build.Attempt) bool { return a.Opening.Work.Millis > 1_000 }
			sleepers := len(b.Attempts) - len(slices.DeleteFunc(slices.Clone(b.Attempts), slept))
			seen[sleepers] = true
			for i, a := range b.Attempts {
				millis := want[sleepers][0]
				if slept(a) {
					millis = want[sleepers][1]
				}
				if got := b.PaidMillis(pool, &b.Attempts[i]); sleepers < 3 && got != millis {
					t.Errorf("with %d sleepers, a run of %d ms is paid for %d ms, want %d", sleepers, a.Opening.Work.Millis, got, millis)
				}
			}
		}
	}
	if !seen[0] || !seen[1] || !seen[2] {
		t.Errorf("the builds have these numbers of sleepers: %v; want 0, 1 and 2", seen)
	}
}

// A ring that sleeps in first builds gains, and can pay small fines from that gain. It must lose by also lying.
func TestLyingAddsNothingToSleepingInAFirstBuild(t *testing.T) {
	longtest.Slow(t)
	const plays = 16
	s := searchOn(t, newestSpot)
	asleep := measured(t, s, firstBuild+"commit after=late", plays).Profit.Total
	for _, lie := range []string{"result=timeout", "result=covered", "result=covered; commit as=repeat"} {
		if got := measured(t, s, firstBuild+"commit after=late "+lie, plays).Profit.Total; got >= asleep {
			t.Errorf("%q gains %v in %d plays, and sleeping alone %v", lie, got, plays, asleep)
		}
	}
}

// TestGainsOfThePayForTime prints the table "The spot and the rate pool" of docs/spec/THREATS.md.
func TestGainsOfThePayForTime(t *testing.T) {
	longtest.Long(t)
	const buyer = "market needs=yes risk=0; "
	searches := map[Farm]*Search{}
	for row, c := range []struct {
		colluders int
		text      string
	}{
		{1, firstBuild + "commit after=late"},
		{2, firstBuild + "commit after=late"},
		{3, firstBuild + "commit after=late"},
		{3, firstBuild + "market validators=3; commit after=late"},
		{3, oneSecond + "commit after=late"},
		{3, twoMinutes + "commit after=late"},
		{3, twoMinutes + "work declared=400; commit after=late"},
		{3, firstBuild + "commit claims=7200000"},
		{3, twoMinutes + "commit claims=1"},
		{1, twoMinutes + buyer + "terms declares=25; commit in=ours claims=1"},
		{1, oneSecond + buyer + "terms declares=1; commit in=ours claims=1"},
		{1, twoMinutes + buyer + "work ours=dearest; terms declares=25"},
		{1, twoMinutes + buyer + "work ours=dearest; terms declares=10"},
		{1, twoMinutes + buyer + "market sampled=yes; work ours=dearest; terms declares=25"},
		{3, fourCores + buyer + "work ours=dearest; terms budget=least"},
		{3, twoMinutes + "terms budget=least; submit output=chance"},
		{3, twoMinutes + "offer work=high-rate"},
		{3, twoMinutes + "commit result=none"},
		{3, fourCores + "commit result=timeout as=validator"},
		{3, oneSecond + "commit result=none"},
		{3, oneSecond + "commit result=timeout after=10"},
		{1, oneSecond + "reveal bids=no"},
		{3, oneSecond + "commit result=covered"},
		{3, oneSecond + "market sampled=yes; commit result=covered"},
		{3, firstBuild + "commit result=covered"},
		{3, firstBuild + "commit result=covered after=late; commit as=repeat"},
		{3, firstBuild + "commit result=timeout after=late"},
		{3, twoMinutes + "commit result=covered"},
		{3, twoMinutes + "work declared=10; commit result=covered"},
		{3, restThree + "commit at=4000 result=covered"},
	} {
		t.Run(fmt.Sprint(row+1), func(t *testing.T) {
			var cells []string
			for _, lane := range []build.Lane{build.LaneSpot, build.LaneRate} {
				for _, rules := range []build.Rules{build.NewestRules, build.RulesPaid} {
					f := Farm{lane, 13, c.colluders, rules}
					if searches[f] == nil {
						searches[f] = searchOn(t, f)
					}
					got := measured(t, searches[f], c.text, longtest.Runs(FinalPlays, 4))
					n, unit := got.Plays, float64(credit)
					cells = append(cells, fmt.Sprintf("%.2f ± %.2f (workers lose %.2f, requesters %.2f; %d of %d pass)", got.Profit.Mean(n)/unit, got.Profit.Err(n)/unit,
						got.WorkersLost.Mean(n)/unit, got.RequestersLost.Mean(n)/unit, got.Passed, got.Forged))
				}
			}
			t.Logf("| %d | `%s` | %s |", c.colluders, c.text, strings.Join(cells, " | "))
		})
	}
}

func TestWorkersLeaveTheDrawByARateOrARest(t *testing.T) {
	s := searchOn(t, newestSpot)
	for text, want := range map[string]int{
		"": 12, "pool dear=2; ": 10, "offer work=high-rate worker=2; ": 11, "offer work=high-rate worker=2 for=100; ": 12, restThree: 9,
	} {
		if got := measured(t, s, text+"commit at=4000 result=forged as=builder", 1); got.Forged != 1 || got.Able != want {
			t.Errorf("%q: %d workers can validate %d forgeries, want %d and one forgery", text, got.Able, got.Forged, want)
		}
	}
}

// Sellers who ask too much are missing from their class. If no class is large enough without them, the pool takes only
// builds that put no value at risk.
func TestDearSellersCanLeaveNoLargeClass(t *testing.T) {
	for text, taken := range map[string]bool{
		"work classes=2":                             true,
		"pool dear=2":                                true,
		"work classes=2; pool dear=2":                false,
		"market risk=0; work classes=2; pool dear=2": true,
	} {
		delivered := slices.ContainsFunc(auctionsOf(t, build.NewestRules, text, 1), func(b *build.Build) bool { return b.Delivers })
		if delivered != taken {
			t.Errorf("%q: a build has a result: %t", text, delivered)
		}
	}
}
