package attack

import (
	"gavel/raftfsm/auction"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// These are the lowest, default and highest cost of a run on the cheapest machine, in millionths of a validator's fee.
const (
	leastCost = 10_000
	usualCost = 500_000
	maxCost   = 100_000_000
)

// These constants describe a rush, a scene in which the moment of an auction's close matters. Short builds follow each
// other so fast that a worker with one slot gets busy and free again during the bidding. That worker is honest and the
// cheapest, and the coalition's first worker is the only other cheap one. The short runs cost as much as the workload's
// normal runs.
const (
	rushNone = 0 // pool, rush
	rushSlow = 2 // … the cheapest honest worker is also slow to answer

	rushBuilds    = 6  // for each build of a stranger
	rushGapMillis = 70 // on average
	rushRunMillis = 50
)

// workload describes the duration and cost of a simulated farm's builds, and the pool in which they run. A validator's
// fee is one credit per run, so that figures can be compared. A pool that pays by time gets the validators' rate that
// gives this fee, unless the scene asks for the default rate. A spot pool's rate also pays at least twice a run's cost.
type workload struct {
	work, settings Move           // of the verbs work and pool
	pool           build.Pool     // with the farm's rules and the admin's rate
	millis         int64          // of a run
	cost           escrow.Credits // of a run on the cheapest machine
	fee            escrow.Credits // a validator's flat fee, or its pay for a run in a pool that pays by time
	spotRate       escrow.Credits // the validators' rate of a spot pool, or 0 if it has none
	// scale is the factor by which a build's maximum price and the worth of its result are multiplied. It grows if a run
	// costs more than in the default workload.
	scale escrow.Credits
	// stake is each worker's deposit, and budget is each account's starting balance. Both grow with the maximum price.
	stake, budget escrow.Credits
}

func workloadOf(f Farm, c scene) workload {
	l := workload{work: *c.moveFor(verbWork), settings: *c.moveFor(verbPool), scale: 1, fee: credit}
	l.millis, l.cost = l.work.arg("time"), escrow.Credits(l.work.arg("cost"))
	defaultRate := l.settings.arg("rate") == rateDefault
	if l.cost == costByTime && defaultRate {
		l.cost = build.DefaultSpotRate * l.coreMillis() / 2_000
	}
	if l.cost == costByTime {
		l.cost = usualCost // the fee of a rate pool grows with the time as the cost does
		if f.Lane != build.LaneRate {
			l.cost = min(maxCost, usualCost*escrow.Credits(l.millis)/runMillis)
		}
	}
	if f.Lane != build.LaneRate || defaultRate {
		l.scale = divideUp(l.cost, usualCost)
	}
	if l.rushed() {
		l.millis = rushRunMillis
	}
	l.pool = *new(l.poolOf(f)).Under(f.Rules)
	switch {
	case f.paysSpotRate() && defaultRate:
		l.spotRate = build.DefaultSpotRate
	case f.paysSpotRate():
		l.spotRate = l.fittedSpotRate()
	}
	if l.timedSpot() {
		l.pool.Rate.ValidatorRate = l.spotRate
	}
	if l.timedSpot() || f.Lane == build.LaneRate && defaultRate {
		l.fee = l.pool.Rate.Cost(l.pool.Rate.ValidatorRate, l.sizeFor(0), l.millis)
	}
	larger := divideUp(l.termsFor(maxPrice*l.scale, max(l.millis, l.strangersMillis())).Reserve, maxPrice)
	l.stake, l.budget = stake*larger, min(budget*larger, maxBudget)
	if l.unequal() || l.settings.arg("dear") > 0 {
		l.stake *= unequalStakes
	}
	return l
}

func (l *workload) rushed() bool { return l.settings.arg("rush") != rushNone }

// strangersBuilds returns how many builds an honest requester submits at each arrival.
func (l *workload) strangersBuilds(market Move) int64 {
	if l.rushed() {
		return market.arg("builds") * rushBuilds
	}
	return market.arg("builds")
}

// underpaid reports whether validating earns nothing in the market that the strategy sets up, as workload.underpays says.
func (s Strategy) underpaid(f Farm) bool {
	l := workloadOf(f, s.scene())
	return l.underpays()
}

func divideUp(a, b escrow.Credits) escrow.Credits { return (a + b - 1) / b }

// poolOf returns the pool for the farm's lane, with the defaults of gavel pool create. Only its times are shorter, so
// that a play of some seconds has several epochs and auctions.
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
		p.Rate.EpochMillis = 1_000
		if l.settings.arg("rate") == rateFitted {
			p.Rate.ValidatorRate = l.rateThatPays(&p.Rate, credit)
		}
	case build.LaneLease:
		p.Lease = build.LeaseRules{PeriodMillis: 3_600_000, OpeningMillis: 20, EndingMillis: 20, Samples: 20, Slots: uint32(f.Workers)}
	case build.LaneLottery:
		p.Lottery = build.LotteryRules{Price: credit / 2, Rule: auction.TicketAllPay, Lookahead: 2, SlotMillis: 1_000}
	}
	return p
}

// rateThatPays returns the lowest rate at which a run earns `pay`, in a pool with the settings r.
func (l *workload) rateThatPays(r *build.RateRules, pay escrow.Credits) escrow.Credits {
	return divideUp(pay*1_000_000, escrow.Credits(r.Work(l.sizeFor(0), l.millis)))
}

// meteredRuns is the timeout in a metered pool, as a multiple of a run's time.
const meteredRuns = 10

// lateMillis returns how long a worker holds back its result if it overstates its run time. In a pool that pays by
// time, it waits for the longest time that is paid. In other pools waiting earns nothing and only delays the
// build, so a shorter wait is enough to show the effect.
func (l *workload) lateMillis(t *build.Terms) int64 {
	if l.pool.Batch.Metered || l.pool.PaysByTime() {
		return l.pool.LimitMillis(t)
	}
	if l.spotRate > 0 {
		return max(timeoutMillis, 4*l.millis, t.MaxPaidMillis())
	}
	return max(timeoutMillis, 4*l.millis)
}

// lastMillis returns the farm time at which a play ends at the latest.
func (l *workload) lastMillis() int64 {
	t := l.termsFor(0, max(l.declare(400), l.strangersMillis()))
	return lastMillis + 12*max(0, l.lateMillis(&t)-timeoutMillis)
}

// costOf returns an operator's cost for one run. Costs range from the workload's cost to 1.5 times that, and higher on
// a large farm. The coalition's first worker is usually the cheapest, so it also wins when it plays honestly. In a pool
// that pays by time, honest workers cost at most one validator's fee, because a dearer machine would stay out of the pool.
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
	case !w.pool.PaysByTime():
		return cost
	case operator < w.Colluders:
		return min(cost, max(w.fee, w.cost))
	}
	return min(cost, w.fee)
}

// toolsOf returns which set of build tools an operator has, as a number from 0. If there are two sets, all operators
// but the last two have the first, so that they can verify a build among themselves. Otherwise the sets are dealt out
// in turn. With three sets on a farm of the default size, no set has enough workers to be safe against collusion by
// itself.
func (w *world) toolsOf(operator int) int {
	if classes := int(w.work.arg("classes")); classes != 2 {
		return operator % classes
	}
	return min(1, max(0, operator+3-w.Workers))
}

// costUntil returns the cost of a run that is stopped after limitMillis, given the cost of a complete run.
func (l *workload) costUntil(cost escrow.Credits, limitMillis int64) escrow.Credits {
	fixed := l.pool.Rate.FixedMillis
	return cost * escrow.Credits(fixed+min(l.millis, limitMillis)) / escrow.Credits(fixed+l.millis)
}

// askFor converts `price`, the amount that a worker wants for one run, into the unit in which it offers its work in
// this pool. In a pool that pays by time, that is a rate. In other pools it is the price itself.
func (w *world) askFor(worker int, price escrow.Credits) escrow.Credits {
	switch {
	case w.pool.Batch.Metered:
		return price * 1_000 / escrow.Credits(w.millis)
	case !w.pool.PaysByTime():
		return price
	}
	rate, err := w.pool.Rate.ValidatorRate.MulDivFloor(int64(price), int64(w.fee))
	must(err)
	if worker == 0 && price == w.fee && w.work.arg("ours") == cheapest {
		rate-- // it stays the cheapest where all costs reach the validators' rate
	}
	return rate
}
