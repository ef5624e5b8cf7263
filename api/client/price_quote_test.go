package client

import (
	"testing"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// A build of two processors was quoted the price of a seller with one, and cost half as much again.
func TestAQuoteCountsOnlySellersThatAreLargeEnough(t *testing.T) {
	market := new(build.Market)
	market.Epoch.Last = new(build.Clearing)
	var workers []*gavelv1.Worker
	for i, price := range []escrow.Credits{5_000, 8_000, 10_000, 12_000} {
		id, name := build.ID{byte(i + 1)}, string(rune('a'+i))
		scale := uint32(1 + i/2)
		workers = append(workers, &gavelv1.Worker{Id: id[:], Name: name, Operator: name, CpuMillis: scale * 1000, MemoryBytes: uint64(scale) << 32})
		market.Epoch.Last.Asks = append(market.Epoch.Last.Asks, build.Ask{Worker: id, Operator: id, Price: price})
	}
	for _, c := range []struct {
		size build.Size
		want escrow.Credits
	}{
		{build.Size{CPUMillis: 1000}, 8_000},
		{build.Size{CPUMillis: 2000}, 12_000},
		{build.Size{MemoryBytes: 6 << 30}, 12_000},
	} {
		d := &draft{
			info:  new(gavelv1.InfoResponse),
			rules: &build.Pool{Lane: build.LaneRate, Rate: build.DefaultRateRules()},
			terms: &build.Terms{Size: c.size, TimeoutMillis: 600_000, Reserve: escrow.One},
		}
		large, small := d.splitBySize(workers)
		if small["a"] != (c.want == 12_000) || small["d"] {
			t.Errorf("%+v: too small are %v", c, small)
		}
		if got := secondAsk(d.rules, market, large); got != c.want {
			t.Errorf("%+v: the second price is %v, want %v", c, got, c.want)
		}
	}
}

// The example on the first screen of MARKET.md.
func TestQuoteHasBothPartsOfTheBuildersRate(t *testing.T) {
	var present []*gavelv1.Worker
	for _, operator := range "abcdefgg" {
		present = append(present, &gavelv1.Worker{Operator: string(operator)})
	}
	d := timedDraft(t, 5*time.Minute)
	q := Quote{ExpectedMillis: 300_000}
	d.quoteTime(14_000, present, &q)
	want := Quote{
		ExpectedMillis: 300_000, CPUMillis: 1000, Rate: 16_000, ForgoneRate: 2_000, ValidatorRate: 20_000,
		Builder: 4_800_320, Validators: 12_000_800, Fees: 10_000, Most: 36_011_200,
	}
	if q != want {
		t.Errorf("got %+v, want %+v", q, want)
	}
}

func TestAQuoteTellsARefusalFromAWait(t *testing.T) {
	for want, o := range map[string]*gavelv1.Obstacle{
		"": nil,
		"the farm would refuse this build: too large": {Why: "too large"},
		"this build would wait for workers: too few":  {Why: "too few", WaitMillis: 1},
	} {
		if got := obstacleWarning(o); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
