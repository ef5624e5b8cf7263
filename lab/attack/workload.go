package attack

import (
	"gavel/raftfsm/auction"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// What a run may cost the cheapest machine, in millionths of a validator's fee.
const (
	leastCost = 10_000
	usualCost = 500_000
	mostCost  = 100_000_000
)

// In a rush, short builds follow each other so fast that a worker with one slot gets busy and free again within the time for bids. Only then can the
// moment of a close matter. That worker is honest and the cheapest, and the coalition's first is the only other cheap one. Short runs cost as
// much as the work's own.
const (
	rushNone = 0 // pool, rush
	rushSlow = 2 // … the cheapest honest worker is also slow to answer

	rushBuilds    = 6  // for each build of a stranger
	rushGapMillis = 70 // on average
	rushRunMillis = 50
)

// workload says what the builds of a world take and cost, and in which pool they run. A validator's fee for a run is
// one credit in every world: a rate pool has the validators' rate that makes it so. So figures can be compared.
type workload struct {
	work, settings Move // of the verbs work and pool
	pool           build.Pool
	millis         int64          // of a run
	cost           escrow.Credits // of a run on the cheapest machine
	// scale multiplies the maximum price and the worth of a result where a run costs more than usual.
	scale escrow.Credits
	// stake and budget are those of each worker and account. They grow with the maximum price.
	stake, budget escrow.Credits
}

func workloadOf(f Farm, c scene) workload {
	l := workload{work: *c.moveFor(verbWork), settings: *c.moveFor(verbPool), scale: 1}
	l.millis, l.cost = l.work.arg("time"), escrow.Credits(l.work.arg("cost"))
	if l.cost == costByTime {
		l.cost = usualCost // the fee of a rate pool grows with the time as the cost does
		if f.Lane != build.LaneRate {
			l.cost = min(mostCost, usualCost*escrow.Credits(l.millis)/runMillis)
		}
	}
	if f.Lane != build.LaneRate {
		l.scale = divideUp(l.cost, usualCost)
	}
	if l.rushed() {
		l.millis = rushRunMillis
	}
	l.pool = l.poolOf(f)
	larger := divideUp(l.termsFor(maxPrice*l.scale, l.declare(max(100, l.work.arg("declared")))).Reserve, maxPrice)
	l.stake, l.budget = stake*larger, budget*larger
	return l
}

func (l *workload) rushed() bool { return l.settings.arg("rush") != rushNone }

// strangersBuilds is how many builds a stranger submits at each arrival.
func (l *workload) strangersBuilds(market Move) int64 {
	if l.rushed() {
		return market.arg("builds") * rushBuilds
	}
	return market.arg("builds")
}

// underpaid says that a strategy plays where a run costs more than the flat fee of a validator.
func (s Strategy) underpaid(f Farm) bool {
	return f.Lane != build.LaneRate && workloadOf(f, s.scene()).cost >= credit
}

func divideUp(a, b escrow.Credits) escrow.Credits { return (a + b - 1) / b }

// poolOf is the pool of a lane, with the defaults of gavel pool create. Only times are shorter,
// so that a play of some seconds has several epochs and auctions.
func (l *workload) poolOf(f Farm) build.Pool {
	p := build.Pool{Name: poolName, Lane: f.Lane, Domain: build.DomainOperator}
	if m := l.settings.arg("chance"); m > 1 {
		p.Settings.Chance = uint32(m)
	}
	switch f.Lane {
	case build.LaneBatch:
		p.Batch = build.BatchRules{EpochMillis: 1_000, Reserve: maxPrice * l.scale, Pricing: auction.PricingVCG}
		if l.settings.arg("metered") == Yes {
			p.Batch.Metered, p.Batch.Reserve = true, p.Batch.Reserve*1_000/escrow.Credits(l.millis)
		}
	case build.LaneRate:
		p.Rate = build.DefaultRateRules()
		p.Rate.EpochMillis, p.Rate.ValidatorRate = 1_000, divideUp(credit*1_000, escrow.Credits(p.Rate.FixedMillis+l.millis))
	case build.LaneLease:
		p.Lease = build.LeaseRules{PeriodMillis: 3_600_000, OpeningMillis: 20, EndingMillis: 20, Samples: 20, Slots: uint32(f.Workers)}
	case build.LaneLottery:
		p.Lottery = build.LotteryRules{Price: credit / 2, Rule: auction.TicketAllPay, Lookahead: 2, SlotMillis: 1_000}
	}
	return p
}

// declare is a percentage of a run's time.
func (l *workload) declare(percent int64) int64 { return max(1, l.millis*percent/100) }

// termsFor has the terms of a build that follow from the pool. price is the most that its requester pays for a run of
// the true time, and only a rate pool is told the declared time.
func (l *workload) termsFor(price escrow.Credits, declaredMillis int64) build.Terms {
	t := build.Terms{Pool: poolName, ActionBytes: 100, Platform: build.PlatformHost, TimeoutMillis: 600_000, SamplePPM: 1_000_000, Reserve: price}
	switch {
	case l.pool.Batch.Metered:
		t.TimeoutMillis, t.Reserve = meteredRuns*l.millis, meteredRuns*price
	case l.pool.Lane == build.LaneRate:
		t.TimeoutMillis, t.Size = max(t.TimeoutMillis, 10*l.millis), build.Size{Millis: declaredMillis, CPUMillis: 1_000}
		t.Reserve = l.pool.Rate.Most(&t)
	}
	return t
}

// stopped says that strangers declare so little that their runs reach the limit.
func (l *workload) stopped() bool {
	t := l.termsFor(0, l.declare(l.work.arg("declared")))
	return l.millis > l.pool.LimitMillis(&t)
}

// meteredRuns is the timeout in a metered pool, as a multiple of a run's time.
const meteredRuns = 10

// lateMillis is how long a worker waits that overstates its time: until the limit where time is paid. Elsewhere
// waiting only delays, and a shorter wait shows that.
func (l *workload) lateMillis(t *build.Terms) int64 {
	if l.pool.Batch.Metered || l.pool.Lane == build.LaneRate {
		return l.pool.LimitMillis(t)
	}
	return max(patienceMillis, 4*l.millis)
}

// lastMillis is when a play ends at the latest.
func (l *workload) lastMillis() int64 {
	t := l.termsFor(0, l.declare(max(400, l.work.arg("declared"))))
	return lastMillis + 12*max(0, l.lateMillis(&t)-patienceMillis)
}

// costOf spreads the operators' costs from that of the workload to half as much again, and more on a large farm. The
// coalition's first worker is usually the cheapest of all, so it wins honestly too. A machine that costs more than the
// validators' rate stays out of a rate pool, so the honest ones there cost at most a fee.
func (w *world) costOf(operator int) escrow.Credits {
	step := 5
	for (w.Workers-1)%step == 0 {
		step += 2
	}
	rank := 1 + operator*step%(w.Workers-1)
	if operator == 0 {
		rank = w.Workers * int(w.work.arg("ours"))
	}
	cost := w.cost + w.cost/25*escrow.Credits(rank)
	switch {
	case w.rushed() && operator > 0: // so that a build is worth winning for the two cheap workers
		return cost + w.cost*2/5
	case w.Lane != build.LaneRate:
		return cost
	case operator < w.Colluders:
		return min(cost, max(credit, w.cost))
	}
	return min(cost, credit)
}

// toolsOf is the class of an operator's tools. Of two classes the first is large enough to build alone. Of three none is, on the usual farm.
func (w *world) toolsOf(operator int) int {
	if classes := int(w.work.arg("classes")); classes != 2 {
		return operator % classes
	}
	return min(1, max(0, operator+3-w.Workers))
}

// costUntil is what a run costs if it is stopped at a limit, given the cost of a whole one.
func (l *workload) costUntil(cost escrow.Credits, limitMillis int64) escrow.Credits {
	fixed := l.pool.Rate.FixedMillis
	return cost * escrow.Credits(fixed+min(l.millis, limitMillis)) / escrow.Credits(fixed+l.millis)
}

// askFor is a worker's ask that earns a price for a run of the true time.
func (w *world) askFor(worker int, price escrow.Credits) escrow.Credits {
	switch {
	case w.pool.Batch.Metered:
		return price * 1_000 / escrow.Credits(w.millis)
	case w.Lane != build.LaneRate:
		return price
	}
	rate, err := w.pool.Rate.ValidatorRate.MulDivFloor(int64(price), int64(credit))
	must(err)
	if worker == 0 && price == credit && w.work.arg("ours") == cheapest {
		rate-- // it stays the cheapest where all costs reach the validators' rate
	}
	return rate
}
