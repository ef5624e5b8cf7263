package raftfsm

import (
	"cmp"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// maxCeilingRate limits the rate of a spot pool's ceiling. The validators' rate of a rate pool has the same limit.
const maxCeilingRate = escrow.Credits(1) << 36

// poolChange holds the admin's changes to a pool. The original pool is kept unchanged, for the builds that began under
// it.
type poolChange struct {
	Prices          build.Prices
	Closed, Default bool
	// Ceilings holds the pool's earlier prices for the standing orders that were opened before the admin set Prices. A
	// standing order lets coordinators submit builds for an account. The key is the order's id, and the value is the prices
	// at the time when the order was opened.
	Ceilings map[ID]build.Prices
}

// Code encodes or decodes the value in its canonical form.
func (x *poolChange) Code(c *wire.Coder) {
	x.Prices.Code(c)
	c.Bool(&x.Closed)
	c.Bool(&x.Default)
	wire.SortedMap(c, &x.Ceilings, maxOrders, wire.Compare32, (*wire.Coder).Bytes32, func(c *wire.Coder, p *build.Prices) { p.Code(c) })
}

// changesOf returns the admin's changes to a pool, or the zero value if there are none.
func (ms *markets) changesOf(name string) poolChange {
	if x := ms.changes[name]; x != nil {
		return *x
	}
	return poolChange{}
}

func (ms *markets) codeChanges(c *wire.Coder) { codeByName(c, &ms.changes, MaxPools) }

// PoolOf returns a build's pool, with the rules and prices under which the build was submitted.
func (s *State) PoolOf(b *build.Build) *build.Pool {
	made, ok := s.markets.originalPool(b.Terms.Pool)
	if !ok {
		return nil
	}
	return b.PoolFrom(made)
}

// SpotRate returns what a spot pool pays the validators of a new build for a core-second. It is 0 for other pools, and
// before build.RuleSpotRate.
func (s *State) SpotRate(pool *build.Pool) escrow.Credits {
	return s.markets.changesOf(pool.Name).Prices.SpotRateIn(pool, s.Rules())
}

// pricesOf returns a pool's current prices, without the rate of its ceiling.
func (s *State) pricesOf(pool *build.Pool) build.Prices {
	prices := s.genesis.Params.Prices(pool)
	prices.SpotRate = s.markets.changesOf(pool.Name).Prices.SpotRate
	return prices
}

// PoolStanding reports whether the admin has closed a pool, and whether the admin has made it the default pool.
func (s *State) PoolStanding(name string) (closed, chosen bool) {
	x := s.markets.changesOf(name)
	return x.Closed, x.Default
}

// setPool applies the admin's command to change a pool.
func (s *State) setPool(m *build.SetPool) build.Outcome {
	pool, ok := s.markets.pool(m.Name)
	if !ok {
		return build.Refuse(build.CodeRefused, "there is no pool %q (gavel pool list shows the pools)", m.Name)
	}
	x, params := s.markets.changesOf(m.Name), &s.genesis.Params
	x.Closed = (x.Closed || m.Close) && !m.Open
	prices, ceilingRate := m.Prices, escrow.Credits(0)
	if pool.Lane == build.LaneSpot && s.Rules().Has(build.RuleSizedCeiling) {
		ceilingRate = cmp.Or(prices.ValidatorRate, x.Prices.ValidatorRate) // 0 keeps the rate, because older programs send 0
		prices.ValidatorRate, prices.SpotRate = 0, 0
	}
	switch err := m.Prices.In(pool).Validate(); {
	case m.Close && m.Open:
		return build.Refuse(build.CodeMalformed, "a pool cannot be closed and opened at once")
	case (m.Prices.Set || m.Close) && (pool.Lane == build.LaneLease || pool.Lane == build.LaneLottery):
		return build.Refuse(build.CodeNotAllowed, "pool %q sells leases or tickets, whose holders have paid for its rules: it cannot change", m.Name)
	case err != nil:
		return build.Refuse(build.CodeRefused, "%v", err)
	case ceilingRate < 0 || ceilingRate > maxCeilingRate:
		return build.Refuse(build.CodeRefused, "the ceiling's rate is %s credits, want at most %s", ceilingRate, maxCeilingRate)
	case prices.Set && params.Prices(prices.In(pool)) != prices:
		return build.Refuse(build.CodeRefused, "a rate pool has only a validators' rate, and any other pool has only fees")
	case m.Default && x.Closed:
		return build.Refuse(build.CodeWrongState, "pool %q is closed, so it cannot become the default", m.Name)
	}
	if m.Profile.Number != 0 {
		if out := s.checkProfile(pool, m.Profile); out.Code != build.Done {
			return out
		}
		s.chooseProfile(pool, m.Profile, true)
	}
	prices.SpotRate = cmp.Or(m.Prices.SpotRate, x.Prices.SpotRate)
	if old := s.pricesOf(pool); prices.Set && prices != old {
		x.Prices, x.Ceilings = prices, s.orders.ceilings(x.Ceilings, old)
	}
	if prices.Set && ceilingRate > 0 {
		x.Prices = prices
		x.Prices.ValidatorRate = ceilingRate
	}
	x.Default = x.Default || m.Default
	return build.Outcome{Subject: s.markets.setChange(m.Name, &x)}
}

// setChange stores the admin's changes to a pool, and returns the id of the pool's market. If the pool becomes the
// default, the previous default pool loses that status.
func (ms *markets) setChange(name string, x *poolChange) ID {
	for other, o := range ms.changes { // the order does not matter
		if x.Default && o.Default {
			o.Default = false
			ms.touch(kindPoolChange, ms.byPool[other].ID)
		}
	}
	ms.changes[name] = x
	ms.touch(kindPoolChange, ms.byPool[name].ID)
	return ms.byPool[name].ID
}

// ceilings returns the highest prices that each standing order accepts, by the order's id. An order that has an entry
// in the argument `had` keeps those prices. Every other order gets the argument `prices`.
func (os *standingOrders) ceilings(had map[ID]build.Prices, prices build.Prices) map[ID]build.Prices {
	all := map[ID]build.Prices{}
	for id := range os.byID { // the loop only fills a map, so the order does not matter
		all[id] = prices
		if had[id].Set {
			all[id] = had[id]
		}
	}
	return all
}
