package market

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"strings"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/cli"
	"gavel/raftfsm/auction"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// someone is an account's id, and is called worker-N in views.
func someone(n byte) build.ID { return build.ID{n} }

func testView(rules build.Pool) *PoolView {
	if rules.Name == "" {
		rules.Name = "p"
	}
	rules.Domain = build.DomainOperator
	v := &PoolView{PoolView: &gavelv1.PoolView{Pool: &gavelv1.Pool{Name: rules.Name, Workers: 1, Domains: 1, Domain: "operator"}, Names: map[string]string{}}, rules: rules, now: 212_400}
	for n, name := range map[byte]string{1: "worker-1", 2: "worker-2", 10: "worker-10", 20: "alice", 21: "bob"} {
		id := someone(n)
		v.Names[hex.EncodeToString(id[:])] = name
	}
	return v
}

// shown returns the text that pool show prints.
func (v *PoolView) shown() string {
	var out bytes.Buffer
	v.report().write(&cli.Terminal{Out: &out}, v)
	return out.String()
}

func wantIn(t *testing.T, text string, all ...string) {
	t.Helper()
	for _, want := range all {
		if !strings.Contains(text, want) {
			t.Errorf("%q is not in\n%s", want, text)
		}
	}
}

func meteredPool(metered bool) *PoolView {
	v := testView(build.Pool{Lane: build.LaneBatch, Batch: build.BatchRules{EpochMillis: 10_000, Reserve: 2 * escrow.One, Pricing: auction.PricingVCG, Metered: metered}})
	k := &v.Market
	k.Epoch.Number = 1
	k.Epoch.Next = []build.Ask{{Worker: someone(1)}}
	k.Epoch.Last = &build.Clearing{
		Number: 1, Reserve: 2 * escrow.One,
		Asks:  []build.Ask{{Worker: someone(1), Price: 1_200_000, Capacity: 5}, {Worker: someone(2), Price: 1_100_000, Capacity: 3, Given: 3}, {Worker: someone(10), Price: 1_100_000, Capacity: 1, Passed: true}},
		Lots:  []build.Lot{{Asks: []uint32{0, 1, 2}, Paid: []escrow.Credits{0, 3_600_000, 0}, Units: 3}},
		Units: []build.Unit{{Build: someone(1), Ask: 1}, {Build: someone(2), Ask: 1}, {Build: someone(3), Ask: 1}},
	}
	k.Index = []build.Quote{{At: 100, Kind: build.QuotePaid, Amount: 1_200_000, Units: 3}, {At: 200, Kind: build.QuotePriority, Amount: 500_000, Units: 1}}
	return v
}

// The payments of a metered pool are rates, and each price says for what it is.
func TestPoolShowNamesTheUnit(t *testing.T) {
	text := meteredPool(true).shown()
	wantIn(t, text, "1 worker present, 1 operator\n", "epoch 2 begins when a build is submitted; it has 1 sealed ask\n", "epoch 1 ended 4 min ago:", "lot 0: 3 builds",
		"worker-2 is paid 1.2 a core-second for 3 builds", "1.2 a core-second × 3", "0.5 a place in the queue × 1", "at most 2 a core-second, epochs of 10s")
	if first, second, third := strings.Index(text, "worker-2 asked"), strings.Index(text, "worker-10 asked"), strings.Index(text, "worker-1 asked"); first < 0 || first > second || second > third {
		t.Errorf("asks are not by price, then name:\n%s", text)
	}
	wantIn(t, meteredPool(false).shown(), "worker-10 asked 1.1 for up to 1 build, got 0, then was busy\n", "worker-2 is paid 3.6 for 3 builds. Without worker-2, worker-1 would build 3 more at 1.2\n", "1.2 an action × 3")
	lease := testView(build.Pool{Lane: build.LaneLease})
	lease.Market.Index = []build.Quote{{Kind: build.QuoteLease, Amount: 5 * escrow.One, Units: 2}, {Kind: build.QuotePaid, Amount: escrow.One, Units: 1}}
	wantIn(t, lease.shown(), "5 a period × 2", "1 a build × 1")
	lottery := testView(build.Pool{Lane: build.LaneLottery})
	lottery.Market.Index = []build.Quote{{Kind: build.QuoteTickets, Amount: escrow.One, Units: 3}}
	wantIn(t, lottery.shown(), "1 a ticket × 3")
}

// Each lane has a rule to show.
func TestEveryLaneHasASentence(t *testing.T) {
	for lane, want := range map[build.Lane]string{
		build.LaneSpot: "lane spot: sealed bids, second price\n", build.LaneHouse: "lane house: no bids; the builder is drawn at random\n",
		build.LaneLease: "lane lease: 1 slot, periods of 1h, candle of 30s after 0s\n",
	} {
		wantIn(t, testView(build.Pool{Lane: lane, Lease: build.LeaseRules{Slots: 1, PeriodMillis: 3_600_000, EndingMillis: 30_000}}).shown(), want)
	}
}

// A batch pool that no worker asks in says so, when it is shown and when a build
// begins to wait for it: with a reserve below all asks it once waited in silence.
func TestMissingAsksAreTold(t *testing.T) {
	v := testView(build.Pool{Name: "bmet", Lane: build.LaneBatch, Batch: build.BatchRules{Reserve: 10_000, Metered: true}})
	const missing = "no worker asks at or below 0.01 a core-second in pool bmet yet"
	for _, state := range []build.EpochState{build.EpochIdle, build.EpochGathering} {
		v.Market.Epoch.State = state
		if got := v.Reminder(someone(20)); got != missing+": the build waits until one does, or until its deadline" {
			t.Errorf("%v: %q", state, got)
		}
		wantIn(t, v.shown(), "; "+missing+"\n")
	}
	v.justMade = true
	wantIn(t, v.shown(), "; workers whose price is at most 0.01 will send sealed asks\n")
	v.justMade = false
	v.Market.Epoch.State = build.EpochRunning // its asks are with it
	if got := v.Reminder(someone(20)); got != "" {
		t.Errorf("while an epoch runs: %q", got)
	}
	v.Market.Epoch.State, v.Market.Epoch.Next = build.EpochIdle, []build.Ask{{Worker: someone(1)}, {Worker: someone(2)}}
	if got := v.Reminder(someone(20)); got != "" {
		t.Errorf("with asks: %q", got)
	}
	wantIn(t, v.shown(), "  epoch 1 begins when a build is submitted; it has 2 sealed asks\n")
}

// A pool that clears no epochs says of which lane it is.
func TestCaseOfAnotherLane(t *testing.T) {
	if _, err := testView(build.Pool{Lane: build.LaneLease}).lotCase(0); err == nil || !strings.Contains(err.Error(), "has lane lease") {
		t.Errorf("lease: %v", err)
	}
	if _, err := testView(build.Pool{Lane: build.LaneBatch}).lotCase(0); err == nil || !strings.Contains(err.Error(), "no epoch yet") {
		t.Errorf("batch: %v", err)
	}
	if _, err := meteredPool(true).lotCase(1); err == nil || !strings.Contains(err.Error(), "there is no lot 1: epoch 1 of pool p has 1 lot, numbered from 0") {
		t.Errorf("no such lot: %v", err)
	}
}

// The state of a lottery is shown, even if nothing has happened yet.
func TestTicketsAreTold(t *testing.T) {
	v := testView(build.Pool{Name: "free", Lane: build.LaneLottery})
	me := someone(20)
	wantIn(t, v.shown(), "nobody has bought a ticket of pool free yet")
	if got := v.Reminder(me); !strings.Contains(got, "gavel ticket buy 1 --pool free") {
		t.Errorf("without a ticket: %q", got)
	}
	v.Market.Lottery = build.Lottery{
		Draws: 2, Slots: 3, Sold: 4, Holders: []build.TicketHolder{{Owner: me, Tickets: 1}},
		Upcoming: []build.Slot{{Number: 3, Draw: 2, Owner: someone(21)}}, Taken: []build.Slot{{Number: 2, Draw: 1, Owner: me, Build: someone(7)}},
		Drawn: []build.TicketDraw{{Number: 2, Holdings: []auction.Holding{{Owner: me, Tickets: 1}, {Owner: someone(21), Tickets: 2}}, Owners: []build.ID{someone(21)}}},
	}
	wantIn(t, v.shown(), "4 tickets of pool free sold, 3 drawn", "alice holds 1 ticket\n", "draw 2 was among bob with 2 tickets, alice with 1 ticket. Drawn: bob\n", "slot 3 goes to bob (draw 2)", "slot 2 went to alice (draw 1), build 0700")
	for _, owner := range []build.ID{me, someone(21)} { // a ticket, and a slot
		if got := v.Reminder(owner); got != "" {
			t.Errorf("with a ticket or a slot: %q", got)
		}
	}
}

// Each state of a lane ends with the commands that lead to its next outcome.
func TestPoolSaysWhatComesNext(t *testing.T) {
	const submit, wait = "gavel submit --pool p DIR -- COMMAND", "gavel pool show p --wait"
	const bid = "gavel lease bid --pool p --price 2"
	for name, c := range map[string]struct {
		lane   build.Lane
		market build.Market
		closed bool
		want   []string
	}{
		"spot":              {lane: build.LaneSpot},
		"rate epoch":        {lane: build.LaneRate, market: build.Market{Epoch: build.Epoch{State: build.EpochGathering}}},
		"new batch":         {lane: build.LaneBatch, want: []string{submit, wait}},
		"closed batch":      {lane: build.LaneBatch, closed: true},
		"running epoch":     {lane: build.LaneBatch, market: build.Market{Epoch: build.Epoch{State: build.EpochRunning}}, want: []string{wait}},
		"new lease":         {lane: build.LaneLease, want: []string{bid, wait}},
		"open auction":      {lane: build.LaneLease, market: build.Market{Candle: build.Candle{State: build.CandleOpening}}, want: []string{wait}},
		"leased":            {lane: build.LaneLease, market: build.Market{Leases: []build.Reservation{{}}}, want: []string{submit, bid, wait}},
		"new lottery":       {lane: build.LaneLottery, want: []string{"gavel ticket buy 1 --pool p", submit, wait}},
		"tickets, no build": {lane: build.LaneLottery, market: build.Market{Lottery: build.Lottery{Holders: []build.TicketHolder{{Tickets: 1}}}}, want: []string{submit, wait}},
	} {
		v := testView(build.Pool{Lane: c.lane, Lease: build.LeaseRules{Reserve: 2 * escrow.One}})
		v.Market, v.Pool.Closed = c.market, c.closed
		var got []string
		for line := range strings.Lines(v.shown()) {
			if strings.HasPrefix(line, "to ") {
				_, command, _ := strings.Cut(line, ":")
				got = append(got, strings.TrimSpace(command))
			}
		}
		if strings.Join(got, "; ") != strings.Join(c.want, "; ") {
			t.Errorf("%s: the next commands are %q, want %q", name, got, c.want)
		}
	}
}

// scriptedPool shows one market at each look. A pause fails if no market is left.
type scriptedPool struct {
	lane    build.Lane
	markets []build.Market
}

var errScriptOver = errors.New("the script has no further market")

func (s *scriptedPool) look(context.Context) (*PoolView, error) {
	v := testView(build.Pool{Lane: s.lane})
	v.Market, s.markets = s.markets[0], s.markets[1:]
	return v, nil
}

func (s *scriptedPool) pause(context.Context) error {
	if len(s.markets) == 0 {
		return errScriptOver
	}
	return nil
}

// --wait ends with the first outcome, also in a busy pool whose next round has begun by then.
func TestWaitEndsWithTheOutcome(t *testing.T) {
	epoch := func(state build.EpochState, cleared uint64) build.Market {
		return build.Market{Epoch: build.Epoch{State: state, Last: &build.Clearing{Number: cleared}}}
	}
	candle := func(state build.CandleState, closed uint64) build.Market {
		return build.Market{Candle: build.Candle{State: state, Last: &build.CandleClose{Number: closed}}}
	}
	draw := func(drawn ...build.TicketDraw) build.Market {
		return build.Market{Lottery: build.Lottery{Awaiting: true, Drawn: drawn}}
	}
	for name, pool := range map[string]*scriptedPool{
		"idle":           {build.LaneBatch, []build.Market{epoch(build.EpochIdle, 1)}},
		"busy batch":     {build.LaneBatch, []build.Market{epoch(build.EpochGathering, 1), epoch(build.EpochTied, 1), epoch(build.EpochRunning, 1), epoch(build.EpochGathering, 2)}},
		"builds expired": {build.LaneBatch, []build.Market{epoch(build.EpochGathering, 1), epoch(build.EpochIdle, 1)}},
		"busy lease":     {build.LaneLease, []build.Market{candle(build.CandleEnding, 3), candle(build.CandleClosing, 3), candle(build.CandleOpening, 4)}},
		"busy lottery":   {build.LaneLottery, []build.Market{draw(), draw(), draw(build.TicketDraw{Number: 1})}},
	} {
		var said bytes.Buffer
		if err := awaitOutcome(t.Context(), pool, &cli.Terminal{Err: &said}); err != nil || len(pool.markets) > 0 {
			t.Errorf("%s: %d looks too few: %v", name, len(pool.markets), err)
		}
		if waited := strings.HasPrefix(said.String(), "waiting: "); waited == (name == "idle") {
			t.Errorf("%s: it said %q", name, &said)
		}
	}
	stuck := &scriptedPool{build.LaneBatch, []build.Market{epoch(build.EpochGathering, 1)}}
	var said bytes.Buffer
	if err := awaitOutcome(t.Context(), stuck, &cli.Terminal{Err: &said}); !errors.Is(err, errScriptOver) {
		t.Errorf("an interrupted wait returns %v", err)
	}
	wantIn(t, said.String(), "no worker asks")
}
