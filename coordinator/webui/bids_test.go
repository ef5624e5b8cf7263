package webui

import (
	"cmp"
	"fmt"
	"html"
	"regexp"
	"slices"
	"strings"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/display"
	"gavel/raftfsm/auction"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// bidder bids whole credits. It is its own operator unless it names one.
type bidder struct {
	worker, operator             string
	price                        escrow.Credits
	seconds                      int64
	unopened, skipped, defaulted bool
}

// sale is a settled auction with the maximum price 10.
type sale struct {
	bids          []bidder
	paid, ceiling escrow.Credits
	chance        uint32
	value         []auction.Step
}

// played returns the view and the record. The farm's own rule finds the winner and the reference.
func (s sale) played(t *testing.T) (*gavelv1.Build, *build.Build) {
	const maximum = 10 * escrow.One
	record := &build.Build{Ceiling: s.ceiling * escrow.One, Terms: build.Terms{Reserve: maximum, Value: auction.Constant(maximum)}}
	if s.value != nil {
		record.Terms.Value.Steps = s.value
	}
	view := &gavelv1.Build{
		Lane: "spot", DomainKind: "operator", Auctioneer: "coordinator-2", Bids: uint32(len(s.bids)), MaximumPrice: int64(maximum),
		State: build.Settled.String(), Verdict: build.Agreed.String(), Payment: int64(s.paid * escrow.One),
		Scoring: &gavelv1.Scoring{Falls: len(s.value) > 1, Chance: s.chance},
	}
	var standing []auction.Bid
	for _, o := range s.bids {
		bid := build.Bid{
			Worker: wire.NewHasher("worker").Text(o.worker).Sum(), Domain: cmp.Or(o.operator, o.worker), Price: o.price * escrow.One,
			Finish: o.seconds * 1000, Revealed: !o.unopened, Skipped: o.skipped, Defaulted: o.defaulted,
		}
		record.Bids = append(record.Bids, bid)
		if o.unopened {
			continue
		}
		opened := &gavelv1.Bid{Worker: o.worker, Price: int64(bid.Price), FinishMillis: bid.Finish, Defaulted: o.defaulted, Skipped: o.skipped}
		if view.Scoring.Falls {
			opened.Score = new(int64(record.Terms.Value.At(uint64(bid.Finish)) - bid.Price))
		}
		view.Opened = append(view.Opened, opened)
		if o.defaulted {
			view.Defaulted, record.Penalties = append(view.Defaulted, o.worker), append(record.Penalties, build.Penalty{})
		} else if !o.skipped {
			standing = append(standing, auction.Bid{Worker: bid.Worker, Domain: bid.Domain, Price: max(bid.Price, -maximum), FinishMillis: uint64(bid.Finish)})
		}
	}
	outcome, err := auction.Clear(standing, record.Terms.Value, nil)
	if err != nil {
		t.Fatal(err)
	}
	if s.chance > 1 {
		outcome = outcome.Among(int(s.chance), [32]byte{1})
	}
	if winner, ok := outcome.Winner(); ok {
		i := slices.IndexFunc(record.Bids, func(bid build.Bid) bool { return bid.Worker == winner.Worker })
		record.Winner = uint32(i)
		view.Winner, view.Price, view.Reference = s.bids[i].worker, int64(record.Bids[i].Price), int64(outcome.Reference)
	}
	return view, record
}

func pageOf(view *gavelv1.Build, record *build.Build) *buildPage {
	return &buildPage{
		shownBuild: shownBuild{Build: view, Overview: &display.Overview{ReproducedBy: 2}}, Info: &gavelv1.InfoResponse{}, Row: -1,
		Auction: chartOfBids(view, record), Payments: paymentsOf(view),
	}
}

var tag = regexp.MustCompile(`<[^>]*>`)

// spoken returns the text of some HTML, as a screen reader gets it. A semicolon ends each item of a list.
func spoken(markup string) string {
	text := tag.ReplaceAllString(strings.ReplaceAll(markup, "</li>", ";"), " ")
	text = strings.Join(strings.Fields(html.UnescapeString(text)), " ")
	return strings.NewReplacer(" ;", ";", " ,", ",").Replace(text)
}

func TestBidsAreToldAsTheyWereCleared(t *testing.T) {
	falling := []auction.Step{{Value: 10 * escrow.One}, {StartMillis: 5000, Value: 6 * escrow.One}}
	for name, c := range map[string]struct {
		sale
		want string
	}{
		"plain": {sale{paid: 2, bids: []bidder{{worker: "c", price: 3}, {worker: "a", price: 1}, {worker: "b", price: 2}}},
			"a won with a bid of 1. The second price is 2. The winner was paid 2. a 1 won; b 2 second price; c 3; second price 2"},
		"lone": {sale{paid: 10, bids: []bidder{{worker: "a", price: 1}}},
			"a won with a bid of 1. It was the only bid, so the maximum price, 10, counts as the second price. The winner was paid 10. a 1 won; maximum price 10"},
		"lone, worth less": {sale{paid: 7, value: []auction.Step{{Value: 7 * escrow.One}}, bids: []bidder{{worker: "a", price: 1}}},
			"a won with a bid of 1. It was the only bid, so the build's value, 7, counts as the second price. The winner was paid 7. a 1 won; build's value 7"},
		"one operator twice": {sale{paid: 3, bids: []bidder{{worker: "a", price: 1}, {worker: "b", operator: "a", price: 2}, {worker: "c", price: 3}, {worker: "d", operator: "a", price: 3}}},
			"a won with a bid of 1. The second price is 3. The winner was paid 3. a 1 won; b 2 same operator; c 3 second price; d 3 same operator; second price 3"},
		"one operator alone": {sale{paid: 10, bids: []bidder{{worker: "a", price: 1}, {worker: "b", operator: "a", price: 2}}},
			"a won with a bid of 1. No other operator competed below the maximum price, 10. The winner was paid 10. a 1 won; b 2 same operator; maximum price 10"},
		"tie": {sale{paid: 1, bids: []bidder{{worker: "a", price: 1}, {worker: "b", price: 1}}},
			"b won a tie with a bid of 1. The second price is 1. The winner was paid 1. b 1 won; a 1 second price; second price 1"},
		"at the maximum": {sale{paid: 10, bids: []bidder{{worker: "a", price: 1}, {worker: "b", price: 10}}},
			"a won with a bid of 1. The second price is 10. The winner was paid 10. a 1 won; b 10 second price; second price 10"},
		"above the maximum": {sale{paid: 10, bids: []bidder{{worker: "a", price: 1}, {worker: "b", price: 11}}},
			"a won with a bid of 1. No other operator competed below the maximum price, 10. The winner was paid 10. a 1 won; b 11 too high; maximum price 10"},
		"all too high": {sale{bids: []bidder{{worker: "a", price: 11}}}, "The auction ended without a builder. a 11 too high;"},
		"no bid":       {sale{}, "Nobody bid."},
		"unopened": {sale{paid: 3, bids: []bidder{{worker: "x", unopened: true, skipped: true}, {worker: "a", price: 1}, {worker: "c", price: 3}}},
			"a won with a bid of 1. The second price is 3. The winner was paid 3. a 1 won; c 3 second price; ? not opened; second price 3"},
		"skipped": {sale{paid: 3, bids: []bidder{{worker: "a", price: 1, skipped: true}, {worker: "b", price: 2}, {worker: "c", price: 3}}},
			"b won with a bid of 2. The second price is 3. The winner was paid 3. a 1 passed over; b 2 won; c 3 second price; second price 3 Passed over: no free slot or too little stake at the award."},
		"defaulted": {sale{paid: 2, bids: []bidder{{worker: "a", price: 1, defaulted: true}, {worker: "b", price: 2}, {worker: "c", price: 3}}},
			"b took over after a default, with a bid of 2. The second price is 3, but a default raises the price only as far as the successor's bid. The winner was paid 2. a 1 defaulted; b 2 won; c 3 second price; second price 3"},
		"negative": {sale{paid: -1, bids: []bidder{{worker: "a", price: -2}, {worker: "b", price: -1}, {worker: "c", price: 3}}},
			"a won with a bid of -2. The second price is -1. The winner paid 1 to the requester. a -2 won; b -1 second price; c 3; second price -1"},
		"below the negative maximum": {sale{paid: -10, bids: []bidder{{worker: "a", price: -20}, {worker: "b", price: -30}}},
			"b won a tie with a bid of -30. The second price is -10. The winner paid 10 to the requester. b -30 won; a -20 second price; second price -10"},
		"score": {sale{paid: 5, value: falling, bids: []bidder{{worker: "slow", price: 1, seconds: 9}, {worker: "fast", price: 3, seconds: 1}}},
			"fast won with a bid of 3. The price is the value of its finish less the second score, 5. The winner was paid 5. fast score 7 bid 3 in 1.0 s won; " +
				"slow score 5 bid 1 in 9.0 s second score; second score 5 A bar is a score: the value of the finish less the bid."},
		"chance": {sale{paid: 4, chance: 3, bids: []bidder{{worker: "a", price: 1}, {worker: "b", price: 2}, {worker: "c", price: 3}, {worker: "d", price: 4}, {worker: "e", price: 5}}},
			"c was drawn among at most 3 best bids, with a bid of 3. The next price is 4. The winner was paid 4. a 1 not drawn; b 2 not drawn; c 3 won; d 4 next price; e 5; next price 4"},
		"ceiling": {sale{paid: 2, ceiling: 2, bids: []bidder{{worker: "a", price: 1}, {worker: "b", price: 9}}},
			"a won with a bid of 1. The second price is 9. Few workers were free, so the winner was paid the ceiling, 2. a 1 won; b 9 second price; second price 9 ceiling 2"},
		"ceiling, the others busy": {sale{paid: 3, ceiling: 3, bids: []bidder{{worker: "a", price: 1, skipped: true}, {worker: "b", price: 2}}},
			"b won with a bid of 2. Bids that were passed over set no price, so the maximum price, 10, counts as the second price. Few workers were free, so the winner was paid the ceiling, 3. " +
				"a 1 passed over; b 2 won; maximum price 10 ceiling 3 Passed over: no free slot or too little stake at the award."},
		"above the ceiling": {sale{ceiling: 2, bids: []bidder{{worker: "a", price: 3, skipped: true}}}, "The auction ended without a builder. a 3 above the ceiling; ceiling 2"},
		"winner not paid": {sale{bids: []bidder{{worker: "a", price: 1}, {worker: "b", price: 2}}},
			"a won with a bid of 1. The second price is 2. The winner was paid nothing. a 1 won; b 2 second price; second price 2"},
	} {
		t.Run(name, func(t *testing.T) {
			p := pageOf(c.played(t))
			if _, got, _ := strings.Cut(spoken(rendered(t, "build", "glance-bids", p)), "drawn auctioneer: coordinator-2 "); got != c.want {
				t.Errorf("got  %s\nwant %s", got, c.want)
			}
			for _, b := range p.Auction.Bars {
				if b.Left < 0 || b.Width < 1 || b.Left+b.Width > 100 {
					t.Errorf("the bar %v is not within the chart", b)
				}
			}
		})
	}
}

// The record has every price from the first reveal on.
func TestSealedPricesDoNotShow(t *testing.T) {
	for state, want := range map[build.State]string{
		build.Revealing: "No price is shown before the award. ? sealed; ? sealed; ? sealed;",
		build.Running:   "a won with a bid of 1. The second price is 4. a 1 won; ? sealed; ? sealed; second price 4 All bids are shown after the verdict.",
	} {
		view, record := sale{ceiling: 6, bids: []bidder{{worker: "a", price: 1}, {worker: "b", price: 4}, {worker: "c", price: 7}}}.played(t)
		view.State, view.Verdict, view.Opened = state.String(), "", nil
		if state == build.Revealing {
			view.Winner, view.Price, view.Reference = "", 0, 0
		}
		p := pageOf(view, record)
		if _, got, _ := strings.Cut(spoken(rendered(t, "build", "glance-bids", p)), "coordinator-2 "); got != want {
			t.Errorf("%v:\ngot  %s\nwant %s", state, got, want)
		}
		if bars := p.Auction.Bars; bars[1] != bars[2] {
			t.Errorf("%v: the bars of sealed bids differ: %v", state, bars)
		}
	}
}

func TestPassesAreCounted(t *testing.T) {
	view, record := sale{bids: []bidder{{worker: "a", price: 1}}}.played(t)
	record.Passed = []build.ID{{1}, {2}}
	const want = "Auction 1 sealed bid, 2 declined · drawn auctioneer: coordinator-2 "
	if got := spoken(rendered(t, "build", "glance-bids", pageOf(view, record))); !strings.HasPrefix(got, want) {
		t.Errorf("got %q, want it to begin with %q", got, want)
	}
}

// Between the verdict and the settlement, the record's payment is still 0.
func TestNoPaymentIsToldBeforeTheSettlement(t *testing.T) {
	view, record := sale{bids: []bidder{{worker: "a", price: 1}}}.played(t)
	view.State = build.Agreed.String()
	if got := chartOfBids(view, record).Summary; strings.Contains(got, "paid") {
		t.Errorf("the page says %q", got)
	}
}

// A successor's payment of 0 before the settlement was taken for a lowered price.
func TestNoLoweredPriceIsToldBeforeTheSettlement(t *testing.T) {
	view, record := sale{bids: []bidder{{worker: "a", price: 1, defaulted: true}, {worker: "b", price: 2}, {worker: "c", price: 3}}}.played(t)
	view.State = build.Agreed.String()
	if got, want := chartOfBids(view, record).Summary, "b took over after a default, with a bid of 2. The second price is 3."; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestBarsShareOneAxis(t *testing.T) {
	c := chartOfBids(sale{bids: []bidder{{worker: "a", price: -7}, {worker: "b", price: 2}, {worker: "c", price: 7}}}.played(t))
	var got []int64
	for _, b := range c.Bars {
		got = append(got, b.Left, b.Left+b.Width)
	}
	for _, l := range c.Levels {
		got = append(got, l.At)
	}
	if want := []int64{0, 49, 49, 63, 49, 98, 63, 49}; !slices.Equal(got, want) {
		t.Errorf("the bars' ends, the second price and 0 are at %v, want %v", got, want)
	}
	c = chartOfBids(sale{bids: []bidder{{worker: "a", price: 5}, {worker: "b", price: 1_000_000}}}.played(t))
	if c.Bars[0].Width < 20 {
		t.Errorf("one absurd bid leaves the winner's bar %d %% of the chart", c.Bars[0].Width)
	}
}

func TestEveryInvitedBidderHasABar(t *testing.T) {
	var s sale
	for i := range build.MaxInvited {
		s.bids = append(s.bids, bidder{worker: fmt.Sprint("w", i), price: escrow.Credits(i - 25)})
	}
	c := chartOfBids(s.played(t))
	if len(c.Bars) != build.MaxInvited || !c.Many() || len(c.Bars) > 2*bidsPerColumn {
		t.Errorf("%d bids have %d bars, and two columns hold %d", build.MaxInvited, len(c.Bars), 2*bidsPerColumn)
	}
}

// The page of a build without bids pointed to an error and a log, although nothing had run.
func TestNoLogIsNamedIfNothingRan(t *testing.T) {
	for _, attempts := range [][]*gavelv1.Attempt{nil, {{Worker: "a"}}} {
		view, record := sale{}.played(t)
		view.Id, view.Verdict, view.Attempts = make([]byte, 32), build.NoBids.String(), attempts
		if got := rendered(t, "build", "main", pageOf(view, record)); strings.Contains(got, `id="yours"`) != (attempts != nil) {
			t.Errorf("with %d attempts: %s", len(attempts), spoken(got))
		}
	}
}

func TestCommitmentsAreShownAfterTheVerdict(t *testing.T) {
	view, record := sale{bids: []bidder{{worker: "a", price: 1}}}.played(t)
	view.Id = make([]byte, 32)
	for _, name := range []string{"a", "b"} {
		view.Attempts = append(view.Attempts, &gavelv1.Attempt{Worker: name, State: build.AttemptOpened.String(), Commitment: []byte(name), Result: []byte{7}})
	}
	const want = "2 results match their commitments. No machine could copy another's result. Worker Committed to Revealed a 61 07 b 62 07 "
	if got := spoken(rendered(t, "build", "main", pageOf(view, record))); !strings.Contains(got, want) {
		t.Errorf("%q is not in %s", want, got)
	}
	view.Verdict = ""
	if got := rendered(t, "build", "main", pageOf(view, record)); strings.Contains(got, `id="commitments"`) {
		t.Errorf("before the verdict: %s", spoken(got))
	}
}
