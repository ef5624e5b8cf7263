package worker

import (
	"fmt"
	"strings"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// A worker once bid 0.043 credits for a build of 20 s, because its last build had been short.
func TestPricePerSecondFollowsTheTerms(t *testing.T) {
	b := newBench(t, func(c *Config) { c.Price, c.PricePerSecond = nil, new(Amount(10_000)) })
	if err := b.w.bidder.estimates.recordDuration(id("action"), "host", 40); err != nil {
		t.Fatal(err)
	}
	check := func(name string, declared int64, price escrow.Credits, finish int64) {
		t.Helper()
		a := auction(name)
		a.Size = &gavelv1.Size{Millis: declared}
		if name != "an action that it has run" && declared > 0 {
			a.ActionDigest = a.Auction
		}
		if r := b.bidOn(a); r.Price != price || r.FinishMillis != 100+auctionMillis+finish {
			t.Errorf("%s: %v credits and a finish of %d ms, want %v and %d after the award", name, r.Price, r.FinishMillis, price, finish)
		}
	}
	check("by the time limit", 0, 6*escrow.One, 40)
	check("by the declared time", 5000, 50_000, 5000)
	check("an action that it has run", 5000, 50_000, 40)
}

// A stored worker with a flat price of 2 credits would never win a build of one second.
func TestBidIsTheRateIfThePoolPaysByTime(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*Config)
		want   escrow.Credits
	}{
		"a rate":                  {func(c *Config) { c.Price, c.Rate = nil, new(Amount(12_000)) }, 24_480},
		"a rate and a price":      {func(c *Config) { c.Rate = new(Amount(12_000)) }, 24_480},
		"only a flat price":       {func(*Config) {}, 30_600},
		"only an ask for batches": {func(c *Config) { c.Price, c.Ask = nil, new(Amount(escrow.One)) }, 30_600},
	} {
		a := auction(name)
		a.Size, a.Work = &gavelv1.Size{Millis: 1000, CpuMillis: 2000}, 2_040_000
		if got := newBench(t, c.change).bidOn(a).Price; got != c.want {
			t.Errorf("%s: it bids %v, want %v", name, got, c.want)
		}
	}
}

// Older rules refuse a promise, and the worker would forfeit its bid.
func TestOnlyTheOwnerPromisesSpeed(t *testing.T) {
	for _, asked := range []bool{false, true} {
		b := newBench(t, func(c *Config) { c.PromiseSpeed = asked })
		for _, rules := range []build.Rules{build.RulesAssured, build.NewestRules} {
			a := auction(fmt.Sprint(rules))
			a.Rules = uint32(rules)
			if r := b.bidOn(a); r.FinishMillis < 0 != (asked && rules == build.NewestRules) {
				t.Errorf("promise_speed %v under rules %d: a finish of %d ms", asked, rules, r.FinishMillis)
			}
		}
	}
}

func TestNegativePriceNeedsItsRule(t *testing.T) {
	b := newBench(t, func(c *Config) { c.Price = new(Amount(-escrow.One)) })
	for rules, want := range map[build.Rules]escrow.Credits{build.NewestRules: -escrow.One, build.RuleNegativePrices.Since() - 1: 0} {
		a := auction(fmt.Sprint(rules))
		a.Rules = uint32(rules)
		if b.bidOn(a).Price != want {
			t.Errorf("under rules %d it bids %v, want %v", rules, b.bidOn(a).Price, want)
		}
	}
}

func TestRateFollowsTheConfiguration(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*Config)
		want   escrow.Credits // 0: no ask
		warns  int
	}{
		"flat price":       {func(*Config) {}, 15_000, 0},
		"price per second": {func(c *Config) { c.Price, c.PricePerSecond = nil, new(Amount(11_000)) }, 11_000, 0},
		"ask per second":   {func(c *Config) { c.AskPerSecond = new(Amount(12_000)) }, 12_000, 0},
		"rate":             {func(c *Config) { c.AskPerSecond, c.Rate = new(Amount(12_000)), new(Amount(13_000)) }, 13_000, 0},
		"cost":             {func(c *Config) { c.MachineCost = &Machine{CostPerHour: Amount(100 * escrow.One), Cores: 8} }, 6945, 0},
		"too dear":         {func(c *Config) { c.Rate = new(Amount(20_001)) }, 20_001, 1},
		"no price":         {func(c *Config) { c.Price = nil }, 0, 1},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t, c.change)
			for epoch := range uint64(2) {
				if err := b.w.bidder.seal(t.Context(), &gavelv1.AskDuty{Pool: "rate", Epoch: epoch + 1, Reserve: 20_000, Metered: true, Rate: true}, 0); err != nil {
					t.Fatal(err)
				}
			}
			if n := strings.Count(b.log.String(), "gets no work in this pool"); n != c.warns {
				t.Errorf("%d warnings, want %d", n, c.warns)
			}
			if c.want == 0 {
				if len(b.farm.of(build.TypeAsk)) > 0 {
					t.Error("it asks")
				}
			} else if got := b.checkAsks("rate", 1, 2)[1].Price; got != c.want {
				t.Errorf("it asks %v, want %v", got, c.want)
			}
		})
	}
}

// A seller with a rate of 0.015 once sold 50 minutes on two processors for 1.1 credits.
func TestRateHoldsInAuctions(t *testing.T) {
	b := newBench(t, func(c *Config) { c.Price, c.Rate = nil, new(Amount(15_000)) })
	check := func(name string, size *gavelv1.Size, want escrow.Credits) {
		t.Helper()
		a := auction(name)
		a.Size, a.TimeoutMillis, a.Reserve = size, 3_600_000, int64(100*escrow.One)
		if got := b.bidOn(a).Price; got != want {
			t.Errorf("%s: it bids %v, want %v", name, got, want)
		}
	}
	check("two cores", &gavelv1.Size{Millis: 3_000_000, CpuMillis: 2000}, 90*escrow.One)
	check("half a core", &gavelv1.Size{Millis: 10_000, CpuMillis: 500}, 150_000)
	check("no size", nil, 900_000)
}

func TestOneCostHoldsInBatchPoolsUnlessAPriceIsStored(t *testing.T) {
	cost := func(c *Config) {
		c.Price, c.MachineCost = nil, &Machine{CostPerHour: Amount(72 * escrow.One), Cores: 8}
	}
	stored := func(c *Config) { c.Rate = new(Amount(5000)) }
	for _, c := range []struct {
		config  func(*Config)
		metered bool
		want    escrow.Credits
	}{{cost, true, 5000}, {cost, false, 300_000}, {stored, false, 2 * escrow.One}} {
		got, known, err := newBench(t, c.config).w.bidder.minUnitPrice(&gavelv1.AskDuty{Metered: c.metered})
		if got != c.want || !known || err != nil {
			t.Errorf("metered %t: it asks %v (%t, %v), want %v", c.metered, got, known, err, c.want)
		}
	}
}

// A rate gives a worker's sealed bids away, so the worker registers it only to stay out of a pool that pays less.
func TestRateIsRegisteredOnlyAboveThatOfASpotPool(t *testing.T) {
	b := newBench(t, func(c *Config) { c.Price, c.Rate = nil, new(Amount(20_000)) })
	for paid, want := range map[int64]escrow.Credits{0: 0, 19_999: 20_000, 20_000: 0, 30_000: 0} {
		b.w.storeDuties(&gavelv1.Assignments{Registered: true, Rules: uint32(build.NewestRules), LowestSpotRate: paid})
		if got := b.w.rateToState(); got != want {
			t.Errorf("beside a pool that pays %d it registers %v, want %v", paid, got, want)
		}
	}
}
