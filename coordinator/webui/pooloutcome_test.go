package webui

import (
	"slices"
	"strings"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/auction"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

func TestClosedAuctionSaysWhatBecameOfEachBid(t *testing.T) {
	last := &build.CandleClose{Number: 1, EndingAt: 30_000, Step: 1}
	for i := range int64(listRows + 2) { // one bid a second; the last one comes at the closing time
		bid := auction.CandleBid{First: 1, Last: 2, PerPeriod: escrow.Credits(i + 1)}
		last.Bids = append(last.Bids, build.HeldBid{Bid: bid, At: 33_000 - 1000*(listRows+1-i)})
	}
	last.Won = []auction.CandleBid{last.Bids[listRows].Bid}
	p := &poolMarket{PoolView: &gavelv1.PoolView{}, now: 65_000}
	p.Rules.Lease = build.LeaseRules{OpeningMillis: 30_000, EndingMillis: 30_000, Samples: 10}
	p.Market.Candle.Last = last
	c := p.ClosedAuction()
	if c.LeftOut != 2 || len(c.Bids) != listRows {
		t.Fatalf("%d bids are shown and %d left out", len(c.Bids), c.LeftOut)
	}
	var got []string
	for _, b := range c.Bids[listRows-3:] {
		got = append(got, b.After+" "+b.Outcome)
	}
	if want := []string{"31.0 s lost", "32.0 s won", "33.0 s too late"}; !slices.Equal(got, want) {
		t.Errorf("the last bids are %q, want %q", got, want)
	}
}

// The page once named the reserve price, 0, although the farm refused bids below 1.
func TestLeasePoolNamesTheLeastBid(t *testing.T) {
	p := &poolMarket{PoolView: &gavelv1.PoolView{LeastLeaseBid: int64(escrow.One)}, Rules: build.Pool{Lane: build.LaneLease}}
	if got := p.Sentence(); !strings.Contains(got, "at 1 a period or more") {
		t.Error(got)
	}
}
