package raftfsm

import (
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// AskDuty tells a worker that a batch pool or a rate pool wants an ask from it.
type AskDuty struct {
	EpochMillis int64 // how long an epoch lasts
	Pool        string
	Epoch       uint64 // for which the ask is
	Reserve     escrow.Credits
	Metered     bool
	Sealed      bool           // the ask for Epoch is sealed, or none is wanted
	Opens       uint64         // the epoch whose ask must be opened now, 0 for none
	Bond        escrow.Credits // free stake that the ask's bond needs
	// Rated says that the pool is a rate pool. Reserve is then the validators' rate, and a worker that wants more asks
	// it all the same: otherwise it is drawn as a validator.
	Rated bool
	// Stands says that the worker's ask of Standing stands in a rate pool, and that it has sealed no other. The worker
	// seals an ask for Epoch, although none is wanted, if it wants another rate.
	Stands   bool
	Standing escrow.Credits
}

// assignAsks lists the standing asks that pools want of a worker.
func (s *State) assignAsks(out *Assignments, w *build.Worker) {
	for _, pool := range s.markets.all() {
		if !pool.Lane.Asks() || !w.In(pool) {
			continue
		}
		k, _ := s.markets.market(pool.Name)
		if pool.Lane == build.LaneRate {
			s.assignRate(out, w, pool, k)
			continue
		}
		p := &k.Epoch
		// A worker that takes no new work still opens the ask that it has sealed, or loses its bond.
		closed := w.Draining || w.LeasedTo != (ID{})
		opens := p.Opens(w.ID)
		if closed && opens == 0 {
			continue
		}
		duty := AskDuty{EpochMillis: pool.Batch.EpochMillis, Pool: pool.Name, Epoch: p.Number + 1, Reserve: pool.Batch.Reserve, Metered: pool.Batch.Metered, Bond: s.reading(pool).AskBond(w), Sealed: closed || p.SealedBy(w.ID)}
		duty.Opens = opens
		out.Asks = append(out.Asks, duty)
	}
}

// assignRate wants an ask of a worker that has none in a rate pool, and tells the others which rate stands.
func (s *State) assignRate(out *Assignments, w *build.Worker, pool *build.Pool, k *build.Market) {
	p := &k.Epoch
	opens, awaited := p.Opens(w.ID), p.Awaits(w.ID)
	if w.Draining && opens == 0 {
		return
	}
	rate, stands := k.Rate(w.ID)
	out.Asks = append(out.Asks, AskDuty{
		EpochMillis: pool.Rate.EpochMillis, Pool: pool.Name, Epoch: p.Number + 1, Reserve: pool.Rate.ValidatorRate, Metered: true, Rated: true,
		Bond: s.reading(pool).AskBond(w), Sealed: stands || awaited, Opens: opens, Stands: stands && !awaited, Standing: rate,
	})
}

// update changes what a worker offers. One that takes no new work has no standing asks.
func (s *State) update(w *build.Worker, m *build.Update) build.Outcome {
	out := s.participants.offer(w, m)
	if out.Code != build.Done {
		return out
	}
	if s.attendance.offered(w.ID, m.Draining); m.Draining {
		s.withdrawAsks(w)
	}
	return out
}

// withdrawAsks takes back the asks that a worker has sealed for coming epochs.
func (s *State) withdrawAsks(w *build.Worker) {
	for _, p := range s.markets.all() {
		if p.Lane.Asks() && w.In(p) {
			e, done := s.env(p)
			e.Market.Withdraw(e, w.ID)
			done()
		}
	}
}
