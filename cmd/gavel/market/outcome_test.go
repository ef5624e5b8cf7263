package market

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"testing"

	"gavel/cmd/gavel/cli"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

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
			if _, command, _ := strings.Cut(line, ":"); strings.HasPrefix(line, "to ") {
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
