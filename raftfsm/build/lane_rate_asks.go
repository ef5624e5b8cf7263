package build

import (
	"slices"

	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// This file has the asks of a rate pool, under RuleRates. An open ask stands until its worker replaces it. Only a
// sealed ask begins an epoch, so a pool whose workers keep their rates has none, and no build waits for one.

// bondSeconds is the size of the bond for an ask in a rate pool. The bond is the price of this many core-seconds at the
// validators' rate.
const bondSeconds = 60

// Asks reports whether workers in this lane send sealed asks, which are price offers for many builds. That is so in
// batch pools and rate pools.
func (l Lane) Asks() bool { return l == LaneBatch || l == LaneRate }

// askStake returns the largest bond that an ask in this pool locks.
func (p *Pool) askStake() escrow.Credits {
	if p.Lane == LaneRate {
		return bondSeconds * p.Rate.ValidatorRate
	}
	return p.Batch.Reserve
}

// cannotAsk reports whether the pool refuses a worker's asks, because the worker is unavailable or leased. A leased
// worker may still ask in a rate pool, because it validates for all requesters there.
func (e *Env) cannotAsk(w *Worker) bool {
	if w != nil && e.Pool.Lane == LaneRate {
		return e.cannotServe(w, w.LeasedTo)
	}
	return e.cannotServe(w, ID{})
}

// Rates returns the asks (workers' price offers) that are in force in a rate pool, sorted by worker. Callers must not
// change them.
func (m *Market) Rates() []Ask {
	if m.Epoch.Last == nil {
		return nil
	}
	return m.Epoch.Last.Asks
}

// Rate returns the rate that a worker currently asks in a rate pool. stands is false if the worker has no ask in force.
func (m *Market) Rate(worker ID) (rate escrow.Credits, stands bool) {
	if i, ok := findAsk(m.Rates(), worker); ok {
		return m.Rates()[i].Price, true
	}
	return 0, false
}

// Awaits reports whether a worker has a pending ask: one that it has sealed, but that is not revealed or not in force
// yet.
func (p *Epoch) Awaits(worker ID) bool {
	_, opening := findAsk(p.Asks, worker)
	return opening || p.SealedBy(worker) || p.lateIndex(worker) >= 0
}

// declinesFee reports whether a worker demands more than the pool pays its validators.
func (e *Env) declinesFee(w *Worker) bool {
	switch {
	case e.Pool.Lane == LaneRate:
		rate, _ := e.Market.Rate(w.ID)
		return rate > e.Pool.Rate.ValidatorRate
	case e.Pool.PaysByTime():
		return e.declinesSpotRate(w)
	}
	return w.MinFee > e.Params.ValidatorFee || e.declinesSpotRate(w)
}

// gatherRates sets the time at which workers must reveal their sealed price offers (asks), in a pool that pays by time.
// That is normally one bidding period from now. If every sealed ask only replaces an ask that is in force, the reveal
// also waits until the current asks have been in force for RateRules.EpochMillis.
func (m *Market) gatherRates(e *Env) {
	p := &m.Epoch
	if e.Pool.Lane != LaneRate || p.State == EpochOpening || len(p.Next) == 0 {
		return
	}
	until := e.Now + e.Params.BiddingMillis
	if !slices.ContainsFunc(p.Next, func(a Ask) bool { _, stands := m.Rate(a.Worker); return !stands }) {
		until = max(until, p.Last.ClosedAt+e.Pool.Rate.EpochMillis)
	}
	if p.State == EpochIdle || until < p.Deadline {
		p.State, p.Deadline = EpochGathering, until
	}
}

// installRates ends an epoch of a rate pool. The revealed asks replace their workers' earlier asks, and their bonds are
// released.
func (p *Epoch) installRates(e *Env) {
	var asks []Ask
	for _, a := range e.Market.Rates() {
		if _, replaced := findAsk(p.Asks, a.Worker); !replaced && e.Peek(a.Worker) != nil {
			asks = append(asks, a)
		}
	}
	for _, a := range p.Asks {
		a.releaseBond(e, 0)
		if w := e.Peek(a.Worker); w != nil {
			a.Operator = wire.NewHasher("operator").Text(w.Operator).Sum()
			asks = append(asks, a)
		}
	}
	slices.SortFunc(asks, func(a, b Ask) int { return wire.Compare32(a.Worker, b.Worker) })
	p.Last = &Clearing{Number: p.Number, ClosedAt: e.Now, Reserve: e.Pool.Rate.ValidatorRate, Asks: asks}
	p.State, p.Asks = EpochIdle, nil
}
