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
	best := escrow.Credits(0)
	for _, b := range v.Market.Candle.Book.Best {
		if b.First == first && b.Last == last {
			best = b.PerPeriod
		}
	}
	least := v.rules.Lease.Reserve
	if least > value {
		return 0, fmt.Errorf("no bid was made: the pool takes no less than %s a period, and a period is worth %s to you", least, value)
	}
	price, err := worthwhile(value, best, v.rules.Lease.Samples)
	least = max(least, v.Market.Candle.LeastRaise(best))
	if errors.Is(err, errWorthless) || err == nil && least > value {
		err = fmt.Errorf("no bid was made: the best bid for these periods is %s a period. A higher one that can win leaves nothing of the %s that a period is worth to you", best, value)
	}
	return max(price, least), err
}
