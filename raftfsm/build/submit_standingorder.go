package build

import (
	"fmt"

	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// These are the commands for standing orders. They exist since RuleStandingOrders.
const (
	TypeOpenOrder   Type = 52 // signed, requester: a standing order
	TypeRevokeOrder Type = 53 // signed, its owner or the admin: ends a standing order
	TypeSubmitFor   Type = 54 // signed, coordinator: a build under a standing order
)

const (
	// MaxOrderMillis is the longest lifetime of a standing order. It ensures that a forgotten token expires.
	MaxOrderMillis = 366 * 24 * 3_600_000
	// OrderGraceMillis is how long a standing order, an account's permission to submit builds on its behalf, stays in the
	// farm state after it has ended. If the order has Early set, clients get results before these are verified. Such an
	// order still accepts submissions during this time, so that results which clients already have can be verified.
	OrderGraceMillis = 24 * 3_600_000
)

// StandingOrder is an account's permission for the coordinators to submit builds on its behalf, within limits. The
// coordinators do so for any client that presents the order's token. The order uses wall-clock times, because farm time
// stands still on an idle farm.
type StandingOrder struct {
	// The following fields are signed by the order's owner.
	Name       string // may be empty
	SecretHash ID     // of the token's secret
	Pool       string
	Validators uint32 // at least
	SamplePPM  uint32 // at least
	// MaxPrice limits the maximum price of each build. In a batch pool, 0 means the pool's reserve. In a pool that pays by time, 0
	// means the price that follows from each build's size.
	MaxPrice  escrow.Credits
	Budget    escrow.Credits // of one build; 0 stands for Pool.LeastBudget
	Total     escrow.Credits // of all builds; Held + Spent never exceeds it
	Early     bool           // builds may be provisional and name their builder
	TestsOnce bool           // builds may ask for no rebuild; a coordinator lets only tests do so
	LogKey    ID             // of every build

	// The following fields are set by the farm, and are not signed by the owner.
	ID, Owner        ID
	OpenedWallMillis int64
	UntilWallMillis  int64 // when it expires, or when it was revoked
	Revoked          bool  // also if the owner's key was revoked, or its CI job has ended
	Spent            escrow.Credits
	Held             escrow.Credits // the budgets of Builds
	Builds           uint32         // that have not settled
}

func (o *StandingOrder) codeSigned(c *wire.Coder) {
	c.String(&o.Name, MaxNameBytes)
	c.Bytes32(&o.SecretHash)
	c.String(&o.Pool, MaxNameBytes)
	c.U32(&o.Validators)
	c.U32(&o.SamplePPM)
	o.MaxPrice.Code(c)
	o.Budget.Code(c)
	o.Total.Code(c)
	c.Bool(&o.Early)
	c.Bool(&o.TestsOnce)
	c.Bytes32(&o.LogKey)
}

// Code encodes or decodes the value in its canonical form.
func (o *StandingOrder) Code(c *wire.Coder) {
	o.codeSigned(c)
	c.Bytes32(&o.ID)
	c.Bytes32(&o.Owner)
	c.I64(&o.OpenedWallMillis)
	c.I64(&o.UntilWallMillis)
	c.Bool(&o.Revoked)
	o.Spent.Code(c)
	o.Held.Code(c)
	c.U32(&o.Builds)
}

// Ended reports whether the order has expired or was revoked.
func (o *StandingOrder) Ended(wallMillis int64) bool {
	return o.Revoked || wallMillis >= o.UntilWallMillis
}

// OrderID returns the id of a standing order: H("standing-order" ‖ cluster ‖ owner ‖ request). request is the
// request id of the command that opens the order.
func OrderID(cluster, owner ID, request [16]byte) ID {
	return wire.NewHasher("standing-order").Fixed(cluster).Fixed(owner).Var(request[:]).Sum()
}

// OpenOrder is the command that opens a standing order. Its encoding has only those fields of Order that the owner
// signs.
type OpenOrder struct {
	Order      StandingOrder
	LifeMillis int64
}

// Code encodes or decodes the value in its canonical form.
func (m *OpenOrder) Code(c *wire.Coder) { m.Order.codeSigned(c); c.I64(&m.LifeMillis) }

// Validate checks the order's fields against its pool. It makes no checks that need other farm state.
func (m *OpenOrder) Validate(pool *Pool) error {
	o, house := &m.Order, pool.Lane == LaneHouse
	switch {
	case m.LifeMillis < 1 || m.LifeMillis > MaxOrderMillis:
		return fmt.Errorf("the token's lifetime is %d ms, want 1 ms to 366 days", m.LifeMillis)
	case o.Validators < 1 || o.Validators > MaxSeats:
		return fmt.Errorf("%d validators were requested, want 1 to %d", o.Validators, MaxSeats)
	case o.SamplePPM < 1 || o.SamplePPM > 1_000_000:
		return fmt.Errorf("the sampling rate is %d ppm, want 1 to 1000000", o.SamplePPM)
	case min(o.MaxPrice, o.Budget, o.Total) < 0 || max(o.MaxPrice, o.Budget, o.Total) > maxAmount:
		return fmt.Errorf("the maximum price, the budget and the total must be between 0 and %s credits", maxAmount)
	case house && max(o.MaxPrice, o.Budget, o.Total) > 0:
		return fmt.Errorf("pool %s is private and has no prices: omit --max-price, --budget and --total", pool.Name)
	case !house && o.Early:
		return fmt.Errorf("pool %s has prices, and only private pools answer before the verdict: omit --early", pool.Name)
	case !house && o.Total == 0:
		return fmt.Errorf("pool %s has prices: limit the cost of all builds with --total", pool.Name)
	}
	return nil
}

// RevokeOrder is the command that ends a standing order.
type RevokeOrder struct{ Order ID }

// Code encodes or decodes the value in its canonical form.
func (m *RevokeOrder) Code(c *wire.Coder) { c.Bytes32(&m.Order) }

// SubmitFor is a coordinator's command that submits a build on behalf of the owner of a standing order.
type SubmitFor struct {
	Order ID
	Terms Terms
}

// Code encodes or decodes the value in its canonical form.
func (m *SubmitFor) Code(c *wire.Coder) { c.Bytes32(&m.Order); m.Terms.Code(c) }

// Covers returns an error if the standing order does not allow a build with terms t. It does not check how much the
// order has spent in total.
//
// The argument `pool` is the pool that the order names, and `to` is the pool that t names. They differ if the admin's
// platform table sends the build to another pool.
//
// If the order sets no MaxPrice or no Budget, that limit normally follows from the order's own pool. Pools that pay by
// time are an exception. If either pool does, the limit for the budget follows from the pool `to`. If the order's own pool
// does, so does the limit for the price, and there is none unless `to` pays by time too.
// spotRate is what the pool `to` pays validators for a core-second (see Prices.SpotRateIn).
func (o *StandingOrder) Covers(t *Terms, p *Params, pool, to *Pool, table *Platforms, spotRate escrow.Credits) error {
	switch {
	case t.Pool != o.Pool && !table.RoutesTo(t.Pool):
		return fmt.Errorf("the standing order is for pool %s, not %s", o.Pool, t.Pool)
	case t.Validators < o.Validators:
		return fmt.Errorf("the standing order requires at least %d validators, but the build has %d", o.Validators, t.Validators)
	case t.SamplePPM < o.SamplePPM && !(o.TestsOnce && t.once() && !t.Once):
		return fmt.Errorf("the standing order requires a sampling rate of at least %d ppm, but the build has %d", o.SamplePPM, t.SamplePPM)
	case t.LogKey != o.LogKey:
		return fmt.Errorf("the build's log key differs from the standing order's")
	case !o.Early && (t.Provisional || t.Builder != ID{}):
		return fmt.Errorf("the standing order allows no answers before the verdict")
	case t.Priority != 0 || t.ValueAtRisk != 0 || t.Vary != 0 || len(t.Expect) > 0 || len(t.Warm) > 0:
		return fmt.Errorf("a standing order allows no priority, value at risk, varied environment, warm directories or expected outputs")
	case o.MaxPrice == 0 && pool.Lane == LaneBatch:
		if maximum := pool.Batch.Most(t.TimeoutMillis); t.Reserve > maximum {
			return fmt.Errorf("the standing order allows at most the pool's highest price of %s credits, not %s", maximum, t.Reserve)
		}
	case o.MaxPrice == 0 && pool.PaysByTime():
		if to.PaysByTime() && t.Reserve > to.Rate.Most(t) {
			return fmt.Errorf("the standing order allows at most the highest price for this size, %s credits, not %s", to.Rate.Most(t), t.Reserve)
		}
	case t.Reserve > o.MaxPrice:
		return fmt.Errorf("the standing order allows a maximum price of %s credits, not %s", o.MaxPrice, t.Reserve)
	}
	budget := o.Budget
	if budget == 0 && (pool.PaysByTime() || to.PaysByTime()) {
		budget = to.LeastBudget(p, t)
	} else if budget == 0 {
		budget = pool.LeastBudget(p, t)
	}
	if o.Budget == 0 && spotRate > 0 {
		budget = max(budget, to.DefaultBudget(p, t, spotRate))
	}
	if o.Budget == 0 && to.timedAuctions() { // the pool's rate may have fallen, and the maximum price then buys other milliseconds
		runs, err := t.Reserve.MulDivFloor(1+t.ValidatorRuns(), 1)
		if err == nil && t.Reserve <= to.Rate.Most(t) {
			budget = max(budget, min(runs, maxAmount)+p.In(to).AuctioneerFee)
		}
	}
	if t.Budget > budget {
		return fmt.Errorf("the standing order allows a budget of %s credits for one build, not %s", budget, t.Budget)
	}
	return nil
}

// Cost returns how much a settled build has cost its requester: the budget and the priority fee, minus the refund.
func (b *Build) Cost() escrow.Credits {
	cost, esc := b.Terms.Budget+b.Terms.Priority, EscrowID(b.ID)
	for i := range b.Transfers {
		if t := &b.Transfers[i]; t.From == esc && t.To == b.Requester {
			cost -= t.Amount
		}
	}
	return max(0, cost)
}

// CancelAsCoordinator cancels the build on behalf of a coordinator. A coordinator may cancel any build that was
// submitted under a standing order.
func (b *Build) CancelAsCoordinator(e *Env, coordinator ID) Outcome {
	if b.Order == (ID{}) {
		return b.Cancel(e, coordinator)
	}
	return b.cancel(e, "cancelled by a coordinator, for the holder of its token")
}

func (b *Build) codeOrder(c *wire.Coder) {
	ordered := b.Order != ID{}
	c.Bool(&ordered)
	if !ordered {
		return
	}
	c.Bytes32(&b.Order)
	if c.Err() == nil && b.Order == (ID{}) {
		c.Refuse("an empty standing order id must be omitted")
	}
}
