package attack

import (
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// These are the values of the arguments about pay for time (PROTOCOL.md, 9.1).
const (
	rateFitted  = 0 // pool, rate: the admin has fitted the validators' rate to the work
	rateDefault = 1 // … or it is that of a new pool, so that the credits of different lanes can be compared

	budgetDefault = 0 // Terms, budget: the coalition's builds have the default budget
	budgetLeast   = 1 // … or a tight maximum price, and the least budget that the farm takes with it

	priceAmple = 0 // Market, price: the strangers' maximum price is the default, or 20 times the cost of a run
	priceTight = 1 // … or it is tight, so that stakes are small
)

// paysSpotRate reports whether the farm's pool is a spot pool that pays validators for their time.
func (f Farm) paysSpotRate() bool { return f.Lane == build.LaneSpot && f.Rules.Has(build.RuleSpotRate) }

// timedSpot reports whether the pool is a spot pool that pays every run for its time.
func (l *workload) timedSpot() bool { return l.pool.Lane == build.LaneSpot && l.pool.PaysByTime() }

// coreMillis returns the processor time that a run declares, in thousandths of a core-second.
func (l *workload) coreMillis() escrow.Credits {
	return escrow.Credits(int64(l.sizeFor(0).CPUMillis) * l.millis / 1_000)
}

// fittedSpotRate returns the rate of a spot pool whose validators earn twice the cost of a run on the cheapest machine.
// The admin keeps the default rate if that rate or the flat fee pays as much. Where the pool has no flat fee, the rate
// pays at least a credit in its place. So honest validators earn the same under all rules with a spot rate.
func (l *workload) fittedSpotRate() escrow.Credits {
	if l.timedSpot() {
		return max(build.DefaultSpotRate, l.rateThatPays(&l.pool.Rate, max(credit, 2*l.cost)))
	}
	if 2*l.cost <= credit {
		return build.DefaultSpotRate
	}
	return max(build.DefaultSpotRate, divideUp(2*l.cost*1_000, l.coreMillis()))
}

// validatorPay returns what a validator earns for an honest run of a build with the terms t.
func (l *workload) validatorPay(t *build.Terms) escrow.Credits {
	if l.pool.PaysByTime() {
		return l.fee
	}
	return max(l.fee, t.TimePay(l.spotRate, l.millis))
}

// underpays reports whether a run costs at least what the strangers' builds pay a validator. It is false for a pool
// that pays by time, which stops a run that it would not pay.
func (l *workload) underpays() bool {
	t := l.strangersTerms()
	return !l.pool.PaysByTime() && l.cost >= l.validatorPay(&t)
}

// budgetFor returns the budget of a build with the terms t. ours says that the build is the coalition's.
func (p *play) budgetFor(t *build.Terms, ours bool) escrow.Credits {
	total := p.pool.DefaultBudget(&p.genesis.Params, t, p.spotRate)
	if ours && p.terms.arg("budget") == budgetLeast {
		total = p.pool.LeastBudget(&p.genesis.Params, t)
	}
	if p.Rules.Has(build.RuleFinesFollowPay) {
		return max(total, t.RiskBudget())
	}
	return total
}

// statedRate returns the rate that a worker registers while it offers `work`, such as offerHighRate.
func (p *play) statedRate(work int64) escrow.Credits {
	if work != offerHighRate {
		return 0
	}
	return 2 * p.spotRate
}

// stateRate registers a worker again if its offer needs another rate than the registered one.
func (p *play) stateRate(worker int) {
	offer := p.workers[worker].offer
	offer.Rate = p.statedRate(p.orders[worker].work)
	if k, _ := p.state.Worker(p.workers[worker].id); p.state.StatedRate(k.ID) != offer.Rate {
		offer.Class, offer.Sandbox = k.Class, p.state.Sandbox(k.ID)
		p.command(k.ID, build.TypeRegister, &offer, nil)
	}
}

// priceOutDearest makes the dearest honest workers ask more than validators earn, so that the draw has fewer names.
func (p *play) priceOutDearest() {
	for _, worker := range p.rivals[max(0, len(p.rivals)-int(p.settings.arg("dear"))):] {
		p.updateOffer(worker, offerHighRate)
	}
	p.apply()
}

// restAfterLimit makes an honest worker rest if it alone has hit a limit in a settled build, unless more than a quarter
// would then be away. Package coordinator/workerlosses gives that advice. A rest is longer than a play. Releases before
// RuleSpotRate have no rests.
func (p *play) restAfterLimit(b *build.Build) {
	var failed []int
	for i := range b.Attempts {
		if a := &b.Attempts[i]; a.State == build.AttemptOpened && a.Result() == limitDigest {
			failed = append(failed, p.byID[a.Worker])
		}
	}
	if failed = slices.Compact(failed); !p.Rules.Has(build.RuleSpotRate) || len(failed) != 1 || p.workers[failed[0]].ours {
		return
	}
	away := 0
	for i := range p.workers {
		if k, _ := p.state.Worker(p.workers[i].id); k.Absent || k.Draining || p.orders[i].rests || p.orders[i].work != offerAll {
			away++
		}
	}
	if 4*(away+1) <= len(p.workers) && len(p.workers)-away > MinWorkers {
		p.note("%s rests, because it alone has hit a limit", workerName(failed[0]))
		p.orders[failed[0]].rests = true
		p.command(p.workers[failed[0]].id, build.TypeLimit, &build.Limit{Most: build.RestingLimit}, nil)
	}
}

// restVictims calls restAfterLimit for each build that was made to fail on one machine, once it has settled.
func (p *play) restVictims() {
	p.traps = slices.DeleteFunc(p.traps, func(id build.ID) bool {
		b, ok := p.state.Build(id)
		if ok && b.State == build.Settled {
			p.restAfterLimit(b)
		}
		return !ok || b.State == build.Settled
	})
}
