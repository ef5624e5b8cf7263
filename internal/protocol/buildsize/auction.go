package buildsize

import (
	"fmt"

	"gavel/api/refusal"
	"gavel/internal/display/words"
	"gavel/raftfsm/build"
	"gavel/raftfsm/draw"
)

// A spot pool that pays by time stops a run that has used up the build's maximum price. So a low maximum price or budget
// shortens the time limit there. It is refused only if the command would probably not end within that limit.

// shortestLimitMillis is the shortest time limit with which a command of unknown length is still worth trying.
const shortestLimitMillis = 1_000

// LimitFollowsPrice reports whether a pool has auctions and pays by time, so that a lower maximum price shortens its runs.
func LimitFollowsPrice(pool *build.Pool) bool {
	return pool.Lane == build.LaneSpot && pool.PaysByTime()
}

// declaredFor returns the shortest declared time with which a pool lets a run last so long.
func declaredFor(pool *build.Pool, limitMillis int64) int64 {
	multiple := int64(pool.Rate.Multiple)
	return (limitMillis + multiple - 1) / multiple
}

// neededMillis returns the shortest time limit that is worth paying for: a quarter more than the command is known to take.
func (e Estimate) neededMillis() int64 {
	switch {
	case e.Outran > 0:
		return e.Outran + e.Outran/4
	case e.Guess:
		return shortestLimitMillis
	}
	return e.Millis + e.Millis/4
}

// priceAuction sets the maximum price and the budget of terms with a declared size. It may declare a shorter time, which
// lowers the stake that the build needs.
func priceAuction(t *build.Terms, farm *build.Params, pool *build.Pool, e Estimate, caps Caps) error {
	r := &pool.Rate
	needed := min(r.LimitMillis(t), e.neededMillis())
	validated := t.SamplePPM == draw.PPM
	if validated { // the runs are paid by their measured times, so the declared time only sets their limit
		if e.Guess {
			t.Size.Millis = min(t.Size.Millis, declaredFor(pool, t.TimeoutMillis))
		}
		if e.AtMost > 0 {
			t.Size.Millis = min(t.Size.Millis, e.AtMost)
		}
	}
	if r.LimitMillis(t) < needed {
		return fmt.Errorf("a build that declares %s is stopped before it can end", words.LastingMillis(t.Size.Millis))
	}
	if err := caps.checkAuction(t, farm, pool, needed); err != nil {
		return err
	}
	price := max(1, r.Most(t))
	if allowed, limited := caps.highestPrice(t, farm, pool); limited && allowed < price {
		price = allowed
		bought := r.BoughtMillis(price, t.Size) // the price now ends a run, and not the declared time
		t.Size.Millis = min(t.Size.Millis, bought)
		if validated && e.Guess {
			t.Size.Millis = min(t.Size.Millis, declaredFor(pool, bought+1))
		}
	}
	setPrice(t, farm, pool, price)
	return nil
}

// mark is by how much the terms stay below a limit that the user has set, so that CapsOf can tell it from a default.
const mark credits = 1

// highestPrice returns the highest pay for one run that the limits allow. limited is false if there is no limit.
func (c Caps) highestPrice(t *build.Terms, farm *build.Params, pool *build.Pool) (price credits, limited bool) {
	if c.Budget != nil {
		price = (*c.Budget - farm.In(pool).AuctioneerFee - mark) / credits(1+t.ValidatorRuns())
	}
	if c.Price != nil && (c.Budget == nil || *c.Price < price) {
		price = *c.Price
	}
	return price, c.Price != nil || c.Budget != nil
}

// checkAuction returns an error if a limit does not pay for runs of neededMillis.
func (c Caps) checkAuction(t *build.Terms, farm *build.Params, pool *build.Pool, neededMillis int64) error {
	price := max(1, pool.Rate.Cost(pool.Rate.ValidatorRate, t.Size, neededMillis))
	budget := price*credits(1+t.ValidatorRuns()) + farm.In(pool).AuctioneerFee + mark
	needs := fmt.Sprintf("the build needs a time limit of at least %s", words.LastingMillis(neededMillis))
	switch {
	case c.Price != nil && *c.Price < price:
		return refusal.OfOption("max-price", fmt.Errorf("--max-price %s is below %s: %s, and that is the pay for so long a run in pool %s", *c.Price, price, needs, pool.Name))
	case c.Budget != nil && *c.Budget < budget:
		return refusal.OfOption("budget", fmt.Errorf("a budget of %s is below %s: %s, and that is what its runs and its auction may then cost in pool %s", *c.Budget, budget, needs, pool.Name))
	}
	return nil
}

// OfferForSpeed returns the limits with which the terms of a score auction are marked. Its offer falls over time, so the
// default offer is at least FlatPrice. That amount limits no further try, and so a user's equal limit is marked.
func (c Caps) OfferForSpeed(t *build.Terms) Caps {
	switch {
	case c.Price == nil && t.Reserve < FlatPrice:
		c.Price = new(FlatPrice)
	case c.Price != nil && *c.Price == FlatPrice && t.Reserve < FlatPrice:
		c.Price = new(FlatPrice - mark)
	}
	return c
}

// EndedByPrice reports whether the maximum price of terms ends their runs before the declared time does.
func EndedByPrice(t *build.Terms, pool *build.Pool) bool {
	return LimitFollowsPrice(pool) && t.Reserve+mark < pool.Rate.Most(t)
}

// markAuction is Mark for a spot pool. It never stores more than a limit, because a dispute or a score auction can spend
// all of it. A maximum price that equals the default is stored one micro-credit lower.
func (c Caps) markAuction(t *build.Terms, farm *build.Params, pool *build.Pool) {
	if full := pool.Rate.Most(t); c.Price != nil && t.Reserve >= full {
		price := *c.Price
		if c.Budget != nil {
			price = min(price, t.Reserve+*c.Budget-mark-t.Budget)
		}
		if price == full && pool.LimitMillis(t) < t.TimeoutMillis { // only a stopped build is tried again at a higher price
			price -= mark
		}
		setPrice(t, farm, pool, price)
	}
	if c.Budget != nil {
		t.Budget = *c.Budget
	}
}
