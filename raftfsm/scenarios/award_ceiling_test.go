package scenarios

import (
	"testing"

	. "gavel/raftfsm"
	"gavel/raftfsm/auction"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// submitSized submits a build of the given seconds and thousandths of a core.
func (f *farm) submitSized(seconds int64, cpuMillis uint32, changes ...func(*build.Terms)) ID {
	terms := f.terms(build.LaneSpot)
	terms.TimeoutMillis = max(terms.TimeoutMillis, seconds*1000)
	terms.Size = build.Size{Millis: seconds * 1000, CPUMillis: cpuMillis}
	for _, change := range changes {
		change(&terms)
	}
	terms.Budget = max(terms.Budget, f.leastSpotBudget(&terms))
	return f.submit(0, terms)
}

// scored makes a build worthless after a day, so that its auction is a score auction.
func scored(t *build.Terms) {
	t.Value.Steps = append(t.Value.Steps, auction.Step{StartMillis: 86_400_000})
}

// A build of five minutes waited for ten beside idle workers, under the ceiling of a build of one second.
func TestCeilingGrowsWithTheDeclaredSize(t *testing.T) {
	for _, c := range []struct {
		rules      build.Rules
		seconds    int64
		cpuMillis  uint32
		rate, want escrow.Credits
	}{
		{build.RulesFair, 300, 1000, 0, 2 * credit},
		{build.RulesSized, 300, 1000, 0, 6 * credit},
		{build.RulesSized, 300, 500, 0, 6 * credit},
		{build.RulesSized, 10, 1000, 0, 2 * credit},
		{build.RulesSized, 100, 1000, 50_000, 5 * credit},
		{build.RulesSized, 100, 2000, 0, 4 * credit},
	} {
		f, decoys := crowdedFarm(t, c.rules, 1)
		if c.rate > 0 {
			prices := pricesTimes(build.LaneSpot, 1, 1)
			prices.ValidatorRate = c.rate
			f.must(f.setPool(build.SetPool{Prices: prices}))
			prices.ValidatorRate, prices.UploadFee = 0, credit/2 // a change of fees keeps the rate
			f.must(f.setPool(build.SetPool{Prices: prices}))
		}
		id := f.submitSized(c.seconds, c.cpuMillis)
		f.duties()
		f.cancelAll(decoys)
		f.auctioned(id, credit)
		if got := f.builderEnds(id, "right", build.StatusExited); got != c.want {
			t.Errorf("%+v: the lone bidder is paid %v", c, got)
		}
	}
}

func TestCeilingRateNeedsItsRuleAndRange(t *testing.T) {
	for rules, rate := range map[build.Rules]escrow.Credits{build.RulesFair: 1, build.RulesSized: maxCeilingRate + 1} {
		f, _ := crowdedFarm(t, rules, 1)
		prices := pricesTimes(build.LaneSpot, 1, 1)
		prices.ValidatorRate = rate
		f.refused(build.CodeRefused, f.setPool(build.SetPool{Prices: prices}))
	}
}

func TestPricedOutBuildRecordsTheLowestBid(t *testing.T) {
	f, _ := crowdedFarm(t, build.NewestRules, 1)
	id := f.submitSized(74, 1000, scored) // twice the validators' pay for it is 2.9608
	f.auctioned(id, 5*credit, 4*credit)
	f.snapshotRestore(1)
	f.same()
	if b := f.build(id); b.State != build.Queued || b.PricedOut.Bid != 4*credit || b.PricedOut.Ceiling != 2_960_800 || b.PricedOut.Until <= f.state().Now() {
		t.Fatalf("the build is %v with %+v", b.State, b.PricedOut)
	}
	f.tick(1_000)
	f.auctioned(id, 2*credit)
	if b := f.build(id); b.State != build.Awarded || b.PricedOut != (build.PricedOut{}) {
		t.Errorf("the build is %v with %+v", b.State, b.PricedOut)
	}
}

func TestDearBidInTheFourthAuctionEndsNoWait(t *testing.T) {
	for rules, want := range map[build.Rules]build.State{build.RulesFair: build.Settled, build.RulesSized: build.Queued} {
		f, _ := crowdedFarm(t, rules, 1)
		id := f.submit(0, f.terms(build.LaneSpot))
		for range 3 {
			f.auctioned(id, 9*credit) // above the ceiling, so the auction is repeated
			f.tick(1_000)
		}
		f.auctioned(id, 11*credit)
		if b := f.build(id); b.State != want {
			t.Errorf("under rules %d the build is %v, want %v", rules, b.State, want)
		}
	}
}
