package client

import (
	"strings"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// A build of two processors was quoted the price of a seller with one, and cost half as much again.
func TestAQuoteCountsOnlySellersThatAreLargeEnough(t *testing.T) {
	market, sale := new(build.Market), new(gavelv1.Build)
	market.Epoch.Last = new(build.Clearing)
	var workers []*gavelv1.Worker
	for i, price := range []escrow.Credits{5_000, 8_000, 10_000, 12_000} {
		id, name := build.ID{byte(i + 1)}, string(rune('a'+i))
		scale := uint32(1 + i/2)
		workers = append(workers, &gavelv1.Worker{Id: id[:], Name: name, Operator: name, CpuMillis: scale * 1000, MemoryBytes: uint64(scale) << 32})
		market.Epoch.Last.Asks = append(market.Epoch.Last.Asks, build.Ask{Worker: id, Operator: id, Price: price})
		sale.Opened = append(sale.Opened, &gavelv1.Bid{Worker: name, Price: int64(price)})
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
		var q Quote
		quoteRate(d, market, large, &q)
		sellers := presentSellers(large, build.DomainOperator, nil, []*gavelv1.Build{sale}, nil)
		if spot := auctionPrice(sellers, d.terms, 0); spot != c.want || q.Rate != int64(c.want) {
			t.Errorf("%+v: the auction's price is %d, and the rate is %d", c, spot, q.Rate)
		}
	}
}

// A build of 50 minutes was quoted "builder 10" without a word, and the lowest bid was 60.
func TestAQuoteNamesTheMaximumPriceThatABuildNeeds(t *testing.T) {
	sellers := []*seller{
		{rate: 12_000, bids: []pastBid{{720_000, build.Size{}, 600_000}}},
		{rate: 10_000, bids: []pastBid{{600_000, build.Size{}, 600_000}}},
	}
	terms := &build.Terms{Reserve: 10 * escrow.One, TimeoutMillis: 3_600_000, Size: build.Size{Millis: 3_000_000, CPUMillis: 2000}}
	if got := lowPriceWarning(sellers, terms); !strings.HasSuffix(got, "give --max-price 60 or more") {
		t.Errorf("with too low a price the warning is %q", got)
	}
	terms.Reserve = 60 * escrow.One
	if got := lowPriceWarning(sellers, terms); got != "" {
		t.Errorf("with the named price the warning is %q", got)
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
