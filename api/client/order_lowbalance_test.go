package client

import (
	"testing"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/protocol/sizing"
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
		{build.Pool{Lane: build.LaneSpot}, 0, 15 * credit, 0, 3_900_000},
		{build.Pool{Lane: build.LaneSpot}, 0, 12 * credit, 0, 0},
		{build.Pool{Lane: build.LaneSpot, Settings: build.Settings{OwnFees: true, ValidatorFee: credit / 2}}, 0, 10 * credit, 0, 5 * credit},
	} {
		o, err := NewOrder(t.TempDir(), []string{"true"})
		if err != nil {
			t.Fatal(err)
		}
		o.ExpectTime = c.stated
		d := &draft{
			order: o, rules: &c.pool, pool: &gavelv1.Pool{Lane: c.pool.Lane.String(), Rules: wire.Encode(&c.pool)},
			info:     &gavelv1.InfoResponse{Rules: uint32(build.NewestRules), AuctioneerFee: 100_000, ValidatorFee: 1_000_000, UploadFee: 1_000_000},
			estimate: o.estimateOr(sizing.Estimate{Millis: firstGuess.Milliseconds(), Guess: true}),
		}
		if d.terms, err = o.terms(d.info, d.pool, d.estimate); err != nil {
			t.Fatal(err)
		}
		got := d.termsWithin(c.balance)
		if (got != nil) != (c.maxPrice > 0) || got != nil && (got.Reserve != c.maxPrice || got.Size.Millis != c.millis || got.Budget > c.balance) {
			t.Errorf("%v with %v credits: %+v", c.pool.Lane, c.balance, got)
		}
	}
}
