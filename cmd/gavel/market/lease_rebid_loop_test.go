package market

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"gavel/api"
	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/raftfsm/auction"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

var alice, bob = someone(20), someone(21)

// fakeAuction runs the farm's own rules of bidding. Bob answers each bid of Alice by the least step, up to his
// limit. The auction closes at its last moment, after some pauses.
type fakeAuction struct {
	pool     build.Pool
	market   *build.Market
	env      *build.Env
	bobLimit escrow.Credits
	pauses   int
	// trouble says what goes wrong with a call: 1 it is lost, 2 its answer is lost, or is from a coordinator that is behind.
	trouble func() int
	before  []byte // the market at the last look
}

func newFakeAuction(t *testing.T, funds, bobLimit escrow.Credits) *fakeAuction {
	a := &fakeAuction{market: build.NewMarket(build.ID{}, "p"), bobLimit: bobLimit, pauses: 400, trouble: func() int { return 0 }}
	a.pool = build.Pool{Name: "p", Lane: build.LaneLease, Lease: build.LeaseRules{PeriodMillis: 1000, OpeningMillis: 1000, EndingMillis: 10, Samples: 1, Slots: 5, Reserve: escrow.One}}
	ledger := escrow.New(build.ID{})
	for id, amount := range map[build.ID]escrow.Credits{alice: funds, bob: 1e6 * escrow.One} {
		if err := firstOf(ledger.Open(id, escrow.Requester, fmt.Sprint(id[:4])), ledger.Mint(id, id, amount)); err != nil {
			t.Fatal(err)
		}
	}
	worker := &build.Worker{ID: someone(1), Operator: "op", Platforms: []string{"host"}}
	a.env = &build.Env{
		Rules: build.RulesGrowth, Pool: &a.pool, Params: &build.Params{}, Ledger: ledger, Workers: func() []*build.Worker { return []*build.Worker{worker} },
		Worker: func(build.ID) *build.Worker { return worker }, Operator: func(build.ID) string { return "" }, Reserved: func() map[build.ID]bool { return nil },
	}
	a.before = wire.Encode(a.market)
	return a
}

func (a *fakeAuction) view(raw []byte) (*PoolView, error) {
	v := testView(a.pool)
	return v, wire.Decode(raw, &v.Market)
}

func (a *fakeAuction) look(context.Context) (*PoolView, error) {
	switch a.trouble() {
	case 0:
		a.before = wire.Encode(a.market)
	case 1:
		return nil, api.ErrNoCluster
	}
	return a.view(a.before)
}

func (a *fakeAuction) bid(_ context.Context, m *build.LeaseBid) error {
	trouble := a.trouble()
	if trouble == 1 {
		return api.ErrOutcomeUnknown
	}
	switch out := a.market.BidLease(a.env, alice, m); {
	case trouble == 2:
		return api.ErrOutcomeUnknown
	case out.Code != build.Done:
		return &api.RefusedError{Code: out.Code, Detail: out.Detail}
	}
	return nil
}

func (a *fakeAuction) pause(context.Context) error {
	c := &a.market.Candle
	if n := len(c.Bids); n > 0 && c.Bids[n-1].Bid.Bidder == alice && c.LeastRaise(c.Bids[n-1].Bid.PerPeriod) <= a.bobLimit {
		a.market.BidLease(a.env, bob, &build.LeaseBid{First: 1, Last: 2, PerPeriod: c.LeastRaise(c.Bids[n-1].Bid.PerPeriod)})
	}
	if a.pauses--; a.pauses == 0 {
		c.EndingAt = 1000
		a.market.Drawn(a.env, build.Demand{Purpose: build.PurposeCandle, Round: 1}, [48]byte{}, [32]byte{})
	}
	return nil
}

// run follows the auction for Alice, and returns the exit status and all that she is told.
func (a *fakeAuction) run(limit escrow.Credits) (int, string) {
	var out bytes.Buffer
	r := &rebidder{house: a, term: &cli.Terminal{Out: &out, Err: &out}, me: alice, want: build.LeaseBid{Pool: "p", First: 1, Last: 2}, limit: limit}
	v, _ := a.view(a.before)
	v, err := r.follow(context.Background(), v)
	if err == nil {
		err = r.printOutcome(v, false)
	}
	if err != nil {
		return cli.StatusOf(err), out.String() + err.Error()
	}
	return client.ExitDone, out.String()
}

// Whatever calls are lost, the auction has the bids that two bidders make who raise by a twentieth in turn.
func TestRebidsAreTheLeastSteps(t *testing.T) {
	for seed := range uint64(40) {
		rng := rand.New(rand.NewPCG(seed, 0))
		limits := map[build.ID]escrow.Credits{alice: escrow.One + escrow.Credits(rng.IntN(9e6)), bob: escrow.One + escrow.Credits(rng.IntN(9e6))}
		a := newFakeAuction(t, 1e6*escrow.One, limits[bob])
		a.trouble = func() int { return max(0, rng.IntN(8)-5) }
		code, said := a.run(limits[alice])
		var want, got []auction.CandleBid
		for price, who := escrow.One, alice; price <= limits[who]; price, who = price+price/20, map[build.ID]build.ID{alice: bob, bob: alice}[who] {
			want = append(want, auction.CandleBid{Bidder: who, First: 1, Last: 2, PerPeriod: price})
		}
		for _, b := range a.market.Candle.Last.Bids {
			got = append(got, b.Bid)
		}
		if won := want[len(want)-1].Bidder == alice; !slices.Equal(got, want) || code != map[bool]int{true: client.ExitDone, false: client.ExitFailed}[won] {
			t.Fatalf("seed %d: exit status %d after %d bids, want %d bids:\n%s", seed, code, len(got), len(want), said)
		}
		wantIn(t, said, "waiting: auction 1 has ", fmt.Sprintf("You made %d bid", (len(want)+1)/2))
	}
}

func TestRebidderSaysWhyItStopped(t *testing.T) {
	for _, c := range []struct {
		funds, limit escrow.Credits
		code         int
		says         string
	}{
		{1e6 * escrow.One, escrow.One, client.ExitFailed, "Bidding stopped because the lowest bid that would lead is 1.1025 per period, but your limit is 1. All credits"},
		{1e6 * escrow.One, 1000 * escrow.One, client.ExitFailed, "You made 32 bids, and 0 came after the closing time. Bidding stopped because the auction accepts no more bids"},
		{3 * escrow.One, 1000 * escrow.One, client.ExitFailed, "needs 2.205 credits in escrow, but the balance is 1"},
		{escrow.One, 1000 * escrow.One, client.ExitUsage, "no bid was made: a bid of 1 credits for each of 2 lease periods needs 2 credits in escrow"},
		{1e6 * escrow.One, escrow.One / 2, client.ExitUsage, "no bid was made: the lowest bid that would lead is 1 per period"},
	} {
		code, said := newFakeAuction(t, c.funds, 1000*escrow.One).run(c.limit)
		wantIn(t, said, c.says)
		if code != c.code {
			t.Errorf("exit status %d, want %d: %s", code, c.code, said)
		}
	}
}

// A bid can be the best for its periods and still lose to bids for other ranges.
func TestRebidBeatsOtherRanges(t *testing.T) {
	v := testView(build.Pool{Lane: build.LaneLease})
	v.Market.Candle.Book.Best = []auction.CandleBid{{Bidder: alice, First: 1, Last: 2, PerPeriod: 10}, {Bidder: bob, First: 1, Last: 4, PerPeriod: 100}, {Bidder: someone(22), First: 3, Last: 4, PerPeriod: 60}}
	// 2·140 + 2·60 equals 4·100, and of equal totals the shorter first range wins.
	if got, err := v.leastWinning(alice, build.LeaseBid{First: 1, Last: 2}, 1000); got != 140 || err != nil {
		t.Errorf("the least bid that wins is %d, want 140: %v", got, err)
	}
}

func TestListsShowWhatABuyerGets(t *testing.T) {
	v := testView(build.Pool{Lane: build.LaneLease, Lease: build.LeaseRules{Slots: 5, Reserve: escrow.One, Deposit: true}})
	v.Market.Leases = []build.Reservation{{Auction: 7, Holder: alice, Worker: someone(1), Until: 260_400, PerPeriod: escrow.One, Deposit: 30 * escrow.One, Holds: make([]escrow.TransferID, 3), Begun: 2}}
	v.Market.Resale.Offers = []build.Offer{{Number: 4, Seller: alice, Lease: v.Market.Leases[0].Key(), Units: 3, Price: 5 * escrow.One}}
	wantIn(t, v.shown(), "offer 4: alice sells lease 7-260 for 5. It has 2 periods left, and the buyer takes over a rent of 1 a period and a deposit of 30", "gavel lease buy 4 --price 5 --periods 2 --pool p")

	v = testView(build.Pool{Lane: build.LaneLottery, Lottery: build.LotteryRules{Price: escrow.One, Rule: auction.TicketWinnerPays}})
	v.Market.Lottery.Sold, v.Market.Resale.Offers = 3, []build.Offer{{Number: 1, Seller: bob, Units: 3, Price: 2 * escrow.One}}
	wantIn(t, v.shown(), "offer 1: bob sells 3 tickets at 2 each. The buyer also pays 1 for each that is drawn", "gavel ticket buy 3 --offer 1 --price 2 --pool p")
}
