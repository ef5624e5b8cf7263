package cases

import (
	"gavel/raftfsm/auction"
	"gavel/raftfsm/escrow"
)

// maxPrice returns the case's reserve price, or the largest possible amount if it has none.
func (c *Case) maxPrice() (escrow.Credits, error) {
	return optionalAmount(c.Reserve, "reserve", escrow.MaxCredits)
}

// vickrey solves a reverse second-price auction, as a score auction in which every bid has the reserve as its value.
func vickrey(c *Case) (Result, error) {
	if err := checkUniqueBids("seller_bids", c.Sellers, price); err != nil {
		return nil, err
	}
	reserve, err := c.maxPrice()
	if err != nil {
		return nil, err
	}
	r, err := rank(c.Sellers, func(*Bid) escrow.Credits { return reserve })
	if err != nil {
		return nil, err
	}
	if r.winner == nil {
		return Result{"winner": nil}, nil
	}
	if c.Reserve == nil && r.reference == 0 {
		return nil, refuse("malformed", "reserve is missing, and there is no other bid that could set the price")
	}
	paid, err := auction.Payment(reserve, r.reference, reserve)
	if err != nil {
		return nil, err
	}
	return Result{"winner": r.winner.ID, "payment": paid}, nil
}

// batch solves a case in which several equal units are bought from sellers.
func batch(c *Case) (Result, error) {
	if err := checkUniqueBids("seller_bids", c.Sellers, price); err != nil {
		return nil, err
	}
	reserve, err := c.maxPrice()
	if err != nil {
		return nil, err
	}
	units, err := requiredCount(c.Units, "units")
	if err != nil {
		return nil, err
	}
	pricing := auction.PricingVCG
	if c.Pricing != "" {
		if pricing, err = auction.ParsePricing(c.Pricing); err != nil {
			return nil, err
		}
	}
	entries, who := make([]auction.Entry, len(c.Sellers)), make(map[[32]byte]string, len(c.Sellers))
	for i := range c.Sellers {
		b := &c.Sellers[i]
		entries[i] = auction.Entry{ID: bidderKey(i), Price: *b.Price, Units: 1}
		who[entries[i].ID] = b.ID
		if b.Capacity == nil {
			continue
		}
		if entries[i].Units, err = requiredCount(b.Capacity, "the capacity of "+b.ID); err != nil {
			return nil, err
		}
	}
	standing, err := auction.NewStanding(entries)
	if err != nil {
		return nil, renamed(err, who)
	}
	cleared, err := standing.Clear(units, reserve, pricing)
	if err != nil {
		return nil, renamed(err, who)
	}
	allocation, payments := map[string]uint64{}, map[string]escrow.Credits{}
	for _, w := range cleared.Wins {
		allocation[who[w.Entry.ID]], payments[who[w.Entry.ID]] = w.Allocation, w.Payment
	}
	return Result{"allocation": allocation, "payments": payments}, nil
}

// assignment solves a case in which different builds are assigned to workers, at most one build to each.
func assignment(c *Case) (Result, error) {
	if err := checkUniqueBids("builds", c.Builds, price); err != nil {
		return nil, err
	}
	if err := checkUniqueBids("seller_bids", c.Sellers); err != nil {
		return nil, err
	}
	if len(c.Builds) > auction.MaxAssigned || len(c.Sellers) > auction.MaxAssigned {
		return nil, refuse("out-of-range", "%d builds and %d workers, want at most %d of each", len(c.Builds), len(c.Sellers), auction.MaxAssigned)
	}
	reserves, place := make([]escrow.Credits, len(c.Builds)), map[string]int{}
	for i := range c.Builds {
		reserves[i], place[c.Builds[i].ID] = *c.Builds[i].Price, i
	}
	prices := make([][]escrow.Credits, len(c.Sellers))
	for w := range c.Sellers {
		row, err := c.Sellers[w].row(place)
		if err != nil {
			return nil, err
		}
		prices[w] = row
	}
	cleared, err := auction.Assign(reserves, prices)
	if err != nil {
		return nil, err
	}
	done, payments := map[string]any{}, map[string]escrow.Credits{}
	for b, w := range cleared.Worker {
		done[c.Builds[b].ID] = nil
		if w >= 0 {
			done[c.Builds[b].ID], payments[c.Sellers[w].ID] = c.Sellers[w].ID, cleared.Payments[w]
		}
	}
	return Result{"assignment": done, "payments": payments, "cost": cleared.Cost}, nil
}

// cannot is used as the price of a build for which a worker does not bid.
const cannot = -1

// row returns the worker's price for each build, in a slice. The map `place` gives each build's index in that slice. A
// build for which the worker does not bid gets the constant `cannot`.
func (b *Bid) row(place map[string]int) ([]escrow.Credits, error) {
	row := make([]escrow.Credits, len(place))
	for i := range row {
		row[i] = cannot
	}
	for build, x := range b.Prices {
		at, ok := place[build]
		if !ok {
			return nil, refuse("malformed", "%q bids for %q, which is not one of the builds", b.ID, build)
		}
		if err := inRange(&x, "the price of %q for %q", b.ID, build); err != nil {
			return nil, err
		}
		row[at] = x
	}
	return row, nil
}
