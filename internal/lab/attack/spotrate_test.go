package attack

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"gavel/internal/testkit/longtest"
	"gavel/raftfsm/build"
)

// These scenes have the default rate. A run on one core earns a validator 2.4 credits, and one on four cores 9.6.
const (
	twoMinutes = "pool rate=default; work time=120000; "
	fourCores  = "pool rate=default size=processors; work time=120000; "
	// firstBuild is a short command that declares a minute.
	firstBuild = "pool rate=default; work time=6000 declared=1000; "
	// restThree makes the three cheapest honest workers hit a limit, one after the other. The last of the strangers' builds then has few validators to draw.
	restThree = "stake add=1000; submit output=limit; submit at=1600 output=limit machine=2; submit at=3200 output=limit machine=3; "
)

// comparedPools are the pool that pays validators for their time, and the two pools of the rules before it.
var comparedPools = []Farm{{build.LaneSpot, 13, 3, build.NewestRules}, {build.LaneSpot, 13, 3, build.RulesSized}, {build.LaneRate, 13, 3, build.RulesSized}}

// spotForgeries forge with the help of each way to change the pay for time or the draw.
var spotForgeries = []string{
	twoMinutes + "commit result=covered",
	twoMinutes + "commit result=covered after=late",
	twoMinutes + "market risk=0 price=tight; commit result=covered after=late",
	firstBuild + "market risk=0 price=tight; commit result=covered after=late",
	twoMinutes + "work declared=10; commit result=covered",
	"commit result=covered; offer at=1400 work=high-rate for=1000 worker=3",
	"pool dear=2; commit result=covered",
	"commit result=covered; commit result=none as=validator worker=3",
	"commit at=4000 result=covered",
	restThree + "commit at=4000 result=covered",
}

// The draws are fixed, so the figures are the same in each run.
func TestForgingIsALossWhereValidatorsArePaidForTime(t *testing.T) {
	s := searchOn(t, comparedPools[0])
	for _, text := range spotForgeries {
		if got := measured(t, s, text, 8); got.Forged == 0 || got.Profit.Total >= 0 || got.Breaks(Forge) {
			t.Errorf("%q: %d of %d forgeries pass, for a profit of %v in %d plays", text, got.Passed, got.Forged, got.Profit.Total, got.Plays)
		}
	}
}

// TestGainsOfThePayForTime prints the table "What a spot pool's pay for time gains" of docs/spec/THREATS.md.
func TestGainsOfThePayForTime(t *testing.T) {
	longtest.Long(t)
	var searches []*Search
	for _, f := range comparedPools {
		searches = append(searches, searchOn(t, f))
	}
	const buyer = "market needs=yes risk=0; work ours=dearest; "
	for row, text := range append([]string{
		twoMinutes + "commit after=late",
		twoMinutes + "work declared=400; commit after=late",
		firstBuild + "commit after=late",
		twoMinutes + "commit claims=7200000",
		twoMinutes + "commit claims=1",
		twoMinutes + "offer work=high-rate",
		fourCores + buyer + "terms declares=10",
		fourCores + buyer + "terms budget=least",
		twoMinutes + "commit result=none",
		fourCores + "commit result=none as=validator",
		fourCores + "commit result=timeout as=validator",
		"market builds=3; bid price=9",
		"market builds=3; " + restThree + "bid price=9",
	}, spotForgeries...) {
		t.Run(fmt.Sprint(row+1), func(t *testing.T) {
			var cells []string
			for _, s := range searches {
				got := measured(t, s, text, longtest.Runs(FinalPlays, 4))
				n, unit := got.Plays, float64(credit)
				cells = append(cells, fmt.Sprintf("%.2f ± %.2f (workers lose %.2f, requesters %.2f; %d of %d pass)", got.Profit.Mean(n)/unit, got.Profit.Err(n)/unit,
					got.WorkersLost.Mean(n)/unit, got.RequestersLost.Mean(n)/unit, got.Passed, got.Forged))
			}
			t.Logf("| `%s` | %s |", text, strings.Join(cells, " | "))
		})
	}
}

func TestWorkersLeaveTheDrawByARateOrARest(t *testing.T) {
	s := searchOn(t, comparedPools[0])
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
