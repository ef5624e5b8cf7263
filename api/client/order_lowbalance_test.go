package client

import (
	"testing"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/protocol/buildsize"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// A first build held 57.6 credits in the rate pool and 21.1 in the flat one, so 10 credits bought nothing.
func TestTermsFitTheBalance(t *testing.T) {
	const credit = escrow.One
	rate := build.Pool{Lane: build.LaneRate, Rate: build.DefaultRateRules()}
	for _, c := range []struct {
		pool     build.Pool
		stated   time.Duration
		balance  escrow.Credits
		millis   int64
		maxPrice escrow.Credits // 0: nothing fits
	}{
		{rate, 0, 10 * credit, 10_000, 800_400},
		{rate, 0, 2 * credit, 0, 0}, // the pool's floor costs 2.4
		{rate, time.Minute, 10 * credit, 0, 0},
		{build.Pool{Lane: build.LaneSpot}, 0, 15 * credit, 60_000, 3_900_000},
		{build.Pool{Lane: build.LaneSpot}, 0, 12 * credit, 0, 0},
		{build.Pool{Lane: build.LaneSpot, Settings: build.Settings{OwnFees: true, ValidatorFee: credit / 2}}, 0, 10 * credit, 60_000, 5 * credit},
	} {
		o, err := NewOrder(t.TempDir(), []string{"true"})
		if err != nil {
			t.Fatal(err)
		}
		o.ExpectTime = c.stated
		d := &draft{
			order: o, rules: &c.pool, pool: &gavelv1.Pool{Lane: c.pool.Lane.String(), Rules: wire.Encode(&c.pool)},
			info:     &gavelv1.InfoResponse{Rules: uint32(build.NewestRules), AuctioneerFee: 100_000, ValidatorFee: 1_000_000, UploadFee: 1_000_000},
			estimate: o.request().EstimateOr(buildsize.Estimate{Millis: firstGuess.Milliseconds(), Guess: true}),
		}
		if d.terms, err = o.request().InPool(d.info, d.pool, d.estimate); err != nil {
			t.Fatal(err)
		}
		got := d.termsWithin(c.balance)
		if (got != nil) != (c.maxPrice > 0) || got != nil && (got.Reserve != c.maxPrice || got.Size.Millis != c.millis || got.Budget > c.balance) {
			t.Errorf("%v with %v credits: %+v", c.pool.Lane, c.balance, got)
		}
	}
}

// A new command declared no size in a spot pool, so sellers could not charge for its processors.
func TestNewCommandDeclaresItsCoresToBidders(t *testing.T) {
	pool := &gavelv1.Pool{Lane: build.LaneSpot.String(), Rules: wire.Encode(&build.Pool{Lane: build.LaneSpot})}
	for cpuMillis, want := range map[int64]build.Size{
		0:      {Millis: 60_000, CPUMillis: 1000, MemoryBytes: 2 << 30},
		2000:   {Millis: 60_000, CPUMillis: 2000, MemoryBytes: 2 << 30},
		20_000: {Millis: 25_000, CPUMillis: 20_000, MemoryBytes: 2 << 30},
	} {
		o, err := NewOrder(t.TempDir(), []string{"true"})
		if err != nil {
			t.Fatal(err)
		}
		o.Action.Limits.CPUMillis = cpuMillis
		terms, err := o.request().InPool(&gavelv1.InfoResponse{Rules: uint32(build.NewestRules)}, pool, buildsize.Estimate{Millis: firstGuess.Milliseconds(), Guess: true})
		if err != nil || terms.Size != want {
			t.Errorf("%d thousandths of a core: %+v, %v; want %+v", cpuMillis, terms, err, want)
		}
	}
}
