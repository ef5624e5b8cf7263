package market

import (
	"encoding/json"
	"strings"
	"testing"

	"gavel/raftfsm/auction"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// An open auction says until when no bid can be too late and when it ends.
func TestLeaseListSaysWhenAnAuctionEnds(t *testing.T) {
	v := testView(build.Pool{Name: "ahead", Lane: build.LaneLease, Lease: build.LeaseRules{Slots: 5, Samples: 10, OpeningMillis: 20_000, EndingMillis: 30_000, PeriodMillis: 1000}})
	bid := auction.CandleBid{Bidder: someone(20), First: 4, Last: 4, PerPeriod: 5 * escrow.One}
	a := &v.Market.Candle
	*a = build.Candle{Number: 1, State: build.CandleOpening, Deadline: 230_000, Bids: []build.HeldBid{{Bid: bid, At: 210_000}}, Book: auction.CandleBook{Periods: 4, Best: []auction.CandleBid{bid}}}
	wantIn(t, v.shown(), "4 slots are auctioned, 1 is for community projects",
		"auction 1 has 1 bid, and ends in about 48 s. Every bid counts until its ending period begins, in about 18 s", "period 4: alice offers 5 a period")
	raw, err := json.Marshal(v.leases())
	if err != nil {
		t.Fatal(err)
	}
	wantIn(t, string(raw), `"farm_millis":212400`, `"ending_at":230000`, `"ends_at":260000`)

	a.State, a.EndingAt, a.Deadline = build.CandleEnding, 230_000, 260_000
	wantIn(t, v.shown(), "auction 1 has 1 bid, and ends in about 48 s. A new bid may be too late")
	a.State, a.Deadline = build.CandleClosing, 0
	wantIn(t, v.shown(), "and has ended. Its closing time is being drawn")

	late := auction.CandleBid{Bidder: someone(21), First: 4, Last: 4, PerPeriod: 6 * escrow.One}
	*a = build.Candle{Number: 1, Last: &build.CandleClose{
		Number: 1, EndingAt: 230_000, Step: 2, Bids: []build.HeldBid{{Bid: bid, At: 210_000}, {Bid: late, At: 236_000}}, Won: []auction.CandleBid{bid}, Worker: someone(1),
	}}
	v.Market.Leases = []build.Reservation{{Auction: 1, Holder: someone(20), Worker: someone(1), From: 300_000, Until: 7_465_000, PerPeriod: 5 * escrow.One}}
	v.rules.Lease.Slots, v.now = 1, 265_000
	text := v.shown()
	wantIn(t, text, "1 slot is auctioned, none is for community projects", "auction 2 begins with its first bid",
		"auction 1 ended 5 s ago. The drawn closing time is 26.0 s after the first bid (number 3 of 10 possible times)",
		" 0.0 s  alice: 5 a period for period 4\n", "26.0 s  bob: 6 a period for period 4, too late\n", "alice won period 4 of worker-1, at 5 a period",
		"the bids that did not win cost nothing", "worker-1 will serve only alice. The lease begins in about 35 s, and ends in about 2 h")
	if strings.Contains(text, "auction 1 has") {
		t.Errorf("no auction is under way:\n%s", text)
	}
}
