package market

import (
	"errors"
	"fmt"
	"math"

	"gavel/lab"
	"gavel/raftfsm/escrow"
)

// errWorthless means that no bid which can win would leave anything of the periods' value.
var errWorthless = errors.New("no bid that can win is worth it")

// worthwhile returns what to bid for a period that is worth value, when the best bid for the same
// periods is best: best + α·value. The more one bids above the others, the earlier one leads, and the
// likelier the closing time is later than that. samples are the times at which the auction may close.
func worthwhile(value, best escrow.Credits, samples uint32) (escrow.Credits, error) {
	c := lab.Candle{Bidders: int(samples), Value: credits(value), Rival: credits(best)}
	if samples < 2 { // the last bid wins, so the lowest that is taken is best
		if value <= best {
			return 0, errWorthless
		}
		return best + 1, nil
	}
	if err := c.Validate(); err != nil {
		return 0, err
	}
	if c.Hopeless() {
		return 0, errWorthless
	}
	alpha, _ := c.Best()
	return best + max(1, escrow.Credits(math.Floor(alpha*float64(value)))), nil
}

func credits(x escrow.Credits) float64 { return float64(x) / float64(escrow.One) }

// bidFor returns the bid for a range of periods by the strategy, in the auction that takes bids now.
func (v *PoolView) bidFor(value escrow.Credits, first, last uint8) (escrow.Credits, error) {
	if v.rules.Lease.Deposit {
		return 0, fmt.Errorf("no bid was made: bids of pool %s are deposits that return, so a period's value does not tell what to bid. Give --price or --up-to", v.rules.Name)
	}
	best := v.bestBid(first, last)
	least := v.leastAnyBid()
	if least > value {
		return 0, fmt.Errorf("no bid was made: the pool takes no less than %s a period, and a period is worth %s to you", least, value)
	}
	price, err := worthwhile(value, best, v.rules.Lease.Samples)
	least = v.leastBid(first, last)
	if errors.Is(err, errWorthless) || err == nil && least > value {
		err = fmt.Errorf("no bid was made: the best bid for these periods is %s a period. A higher one that can win leaves nothing of the %s that a period is worth to you", best, value)
	}
	return max(price, least), err
}

// bestBid is the best bid for exactly these periods, or 0.
func (v *PoolView) bestBid(first, last uint8) escrow.Credits {
	for _, b := range v.Market.Candle.Book.Best {
		if b.First == first && b.Last == last {
			return b.PerPeriod
		}
	}
	return 0
}

// leastAnyBid is the pool's least bid for a period. Coordinators of earlier releases tell only the reserve.
func (v *PoolView) leastAnyBid() escrow.Credits {
	return max(v.rules.Lease.Reserve, escrow.Credits(v.GetLeastLeaseBid()))
}

// leastBid is the least that the auction takes for these periods.
func (v *PoolView) leastBid(first, last uint8) escrow.Credits {
	return max(1, v.leastAnyBid(), v.Market.Candle.LeastRaise(v.bestBid(first, last)))
}
