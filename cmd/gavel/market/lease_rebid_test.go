package market

import (
	"errors"
	"testing"

	"gavel/internal/lab"
	"gavel/raftfsm/auction"
	"gavel/raftfsm/escrow"
)

// No other bid has a larger expected gain than the one that is found.
func TestBidByValuePaysMost(t *testing.T) {
	for _, c := range []struct {
		value, best int64
		samples     uint32
	}{{20, 0, 10}, {20, 5, 10}, {20, 15, 100}, {20, 19, 100}, {20, 19, 10}, {20, 25, 10}, {1, 0, 2}} {
		value, best := escrow.Credits(c.value)*escrow.One, escrow.Credits(c.best)*escrow.One
		got, err := worthwhile(value, best, c.samples)
		gain := func(bid escrow.Credits) float64 {
			return lab.Candle{Bidders: int(c.samples), Value: credits(value), Rival: credits(best)}.Utility(float64(bid-best) / float64(value))
		}
		maximum := 0.0
		for bid := best + escrow.One/100; bid <= value; bid += escrow.One / 100 {
			maximum = max(maximum, gain(bid))
		}
		if errors.Is(err, errWorthless) {
			if maximum > 1e-9 {
				t.Errorf("%+v: no bid, and one gains %v", c, maximum)
			}
			continue
		}
		if err != nil || got <= best || got > value || gain(got) < maximum-1e-6 {
			t.Errorf("%+v: a bid of %s gains %v, another one %v (%v)", c, got, gain(got), maximum, err)
		}
	}
	if got, err := worthwhile(2*escrow.One, escrow.One, 1); err != nil || got != escrow.One+1 {
		t.Errorf("where the last bid wins, the bid is %s: %v", got, err)
	}
}

// A bid by value raised the best one by less than a twentieth, and the farm refused it.
func TestBidByValueRaisesEnough(t *testing.T) {
	for _, samples := range []uint32{1, 100} {
		var v PoolView
		v.rules.Lease.Samples = samples
		v.Market.Candle.Book.Best = []auction.CandleBid{{First: 1, Last: 2, PerPeriod: 100 * escrow.One}}
		if got, err := v.bidFor(110*escrow.One, 1, 2); err != nil || got != 105*escrow.One {
			t.Errorf("%d samples: a value of 110 bids %s against 100, want 105: %v", samples, got, err)
		}
		if got, err := v.bidFor(104*escrow.One, 1, 2); err == nil {
			t.Errorf("%d samples: a value of 104 bids %s against 100, want no bid", samples, got)
		}
	}
}
