package build

import (
	"slices"

	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// This file has the asks of a rate pool, under RuleRates. An open ask stands until its worker replaces it. Only a
// sealed ask begins an epoch, so a pool whose workers keep their rates has none, and no build waits for one.

// bondSeconds is the bond of an ask in a rate pool, in core-seconds at the validators' rate.
const bondSeconds = 60

// Asks says that workers of the lane seal standing asks.
func (l Lane) Asks() bool { return l == LaneBatch || l == LaneRate }

// askStake is the most that an ask's bond holds.
func (p *Pool) askStake() escrow.Credits {
	if p.Lane == LaneRate {
		return bondSeconds * p.Rate.ValidatorRate
	}
	return p.Batch.Reserve
}

// cannotAsk says that a worker's asks are not taken. A leased worker may ask in a rate pool, where it validates for all.
func (e *Env) cannotAsk(w *Worker) bool {
	if w != nil && e.Pool.Lane == LaneRate {
		return e.gone(w, w.LeasedTo)
	}
	return e.gone(w, ID{})
}

// Rates are the asks that stand in a rate pool, sorted by worker. Callers must not change them.
func (m *Market) Rates() []Ask {
	if m.Epoch.Last == nil {
		return nil
	}
	return m.Epoch.Last.Asks
}

// Rate is a worker's standing ask in a rate pool, if it has one.
func (m *Market) Rate(worker ID) (rate escrow.Credits, stands bool) {
	if i, ok := findAsk(m.Rates(), worker); ok {
		return m.Rates()[i].Price, true
	}
	return 0, false
}

// Awaits says that a worker has sealed an ask which does not stand yet, or which it has yet to open.
func (p *Epoch) Awaits(worker ID) bool {
	_, opening := findAsk(p.Asks, worker)
	return opening || p.SealedBy(worker) || p.late(worker) >= 0
}

// declines says that a worker wants more than the pool's validators earn.
func (e *Env) declines(w *Worker) bool {
	if e.Pool.Lane != LaneRate {
		return w.MinFee > e.Params.ValidatorFee
	}
	rate, _ := e.Market.Rate(w.ID)
	return rate > e.Pool.Rate.ValidatorRate
}

// gatherRates sets when the sealed asks of a rate pool are opened. A first ask waits only for the time for bids. An ask
// that replaces another also waits until the standing ones are an epoch old.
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

// stand ends an epoch of a rate pool. Its open asks take the place of their workers' earlier ones, and their bonds return.
func (p *Epoch) stand(e *Env) {
	var asks []Ask
	for _, a := range e.Market.Rates() {
		if _, replaced := findAsk(p.Asks, a.Worker); !replaced && e.Peek(a.Worker) != nil {
			asks = append(asks, a)
		}
	}
	for _, a := range p.Asks {
		a.unbind(e, 0)
		if w := e.Peek(a.Worker); w != nil {
			a.Operator = wire.NewHasher("operator").Text(w.Operator).Sum()
			asks = append(asks, a)
		}
	}
	slices.SortFunc(asks, func(a, b Ask) int { return wire.Compare32(a.Worker, b.Worker) })
	p.Last = &Clearing{Number: p.Number, ClosedAt: e.Now, Reserve: e.Pool.Rate.ValidatorRate, Asks: asks}
	p.State, p.Asks = EpochIdle, nil
}
