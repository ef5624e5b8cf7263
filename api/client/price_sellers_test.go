package client

import (
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// A build was quoted 2.11 credits and cost 8.7, because the quote took the price of a much shorter build.
func TestQuotedBidFollowsTheSize(t *testing.T) {
	short := build.Size{Millis: 1000, CPUMillis: 2000}
	terms := &build.Terms{TimeoutMillis: 600_000, Size: build.Size{Millis: 100_000, CPUMillis: 4000}}
	for name, c := range map[string]struct {
		seller
		want escrow.Credits
	}{
		"a rate, after a new command":  {seller{rate: 15_000, bids: []pastBid{{900_000, build.Size{}, 600_000}}}, 6_000_000},
		"a price for each second":      {seller{rate: 12_000, bids: []pastBid{{12_000, short, 600_000}}}, 1_200_000},
		"a flat price beside a rate":   {seller{rate: 10_000, bids: []pastBid{{1_100_000, short, 600_000}}}, 1_100_000},
		"a rate that no pool shows":    {seller{bids: []pastBid{{30_000, short, 600_000}, {900_000, build.Size{}, 600_000}}}, 6_000_000},
		"a flat price that was raised": {seller{bids: []pastBid{{2_000_000, short, 600_000}, {1_000_000, build.Size{}, 600_000}}}, 2_000_000},
	} {
		if got := c.bid(terms); got != c.want {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}

func TestQuotedPriceIsTheNextPresentOperatorsBid(t *testing.T) {
	workers := []*gavelv1.Worker{
		{Name: "a1", Operator: "a"}, {Name: "a2", Operator: "a"}, {Name: "away", Operator: "b", Absent: true}, {Name: "c", Operator: "c"}, {Name: "d", Operator: "d"},
	}
	sale := new(gavelv1.Build)
	for i, w := range workers {
		sale.Opened = append(sale.Opened, &gavelv1.Bid{Worker: w.Name, Price: int64(i + 1)})
	}
	sellers := presentSellers(workers, build.DomainOperator, nil, []*gavelv1.Build{sale}, nil)
	for _, c := range []struct {
		maximum, want escrow.Credits
		chance        uint32
	}{{10, 4, 0}, {10, 5, 2}, {10, 5, 9}, {3, 3, 0}} {
		if got := auctionPrice(sellers, &build.Terms{Reserve: c.maximum}, c.chance); got != c.want {
			t.Errorf("%+v: the price is %d", c, got)
		}
	}
}

// A build was quoted 9.3 credits and cost 33, because the quote took a bid for the whole time limit for a flat price.
func TestQuotedBidCountsTheTimeLimitAfterTheAccountsOverrun(t *testing.T) {
	workers := []*gavelv1.Worker{{Id: []byte("a"), Name: "a"}}
	rates := map[string]escrow.Credits{"a": 10_000}
	sale := func(price int64) []*gavelv1.Build {
		return []*gavelv1.Build{{Size: &gavelv1.Size{Millis: 1000, CpuMillis: 2000}, LimitMillis: 600_000, Opened: []*gavelv1.Bid{{Worker: "a", Price: price}}}}
	}
	forTime := sale(20_000)
	forLimit := sale(12_000_000)
	terms := &build.Terms{TimeoutMillis: 900_000, Size: build.Size{Millis: 100_000, CPUMillis: 4000}}
	for name, c := range map[string]struct {
		sales, recent []*gavelv1.Build
		want          escrow.Credits
	}{
		"no overrun":                {forTime, forTime, 4_000_000},
		"this account's overrun":    {forTime, forLimit, 36_000_000},
		"another account's overrun": {forLimit, nil, 4_000_000},
	} {
		if got := presentSellers(workers, build.DomainOperator, rates, c.sales, c.recent)[0].bid(terms); got != c.want {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}
