package raftfsm

import (
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// AskDuty tells a worker that a batch pool or a rate pool requests its ask, which is the worker's price in that pool.
type AskDuty struct {
	EpochMillis int64 // how long an epoch lasts
	Pool        string
	Epoch       uint64 // the epoch that the ask is for
	Reserve     escrow.Credits
	Metered     bool
	Sealed      bool           // the worker has sent its sealed ask for Epoch, or need not send one
	Opens       uint64         // the epoch for which the worker must now reveal its ask; 0 for none
	Bond        escrow.Credits // how much free stake the worker needs as the bond for its ask
	// Rated is true if the pool charges by the core-second. Reserve is then the rate that the pool pays to validators.
	//
	// A worker that wants a higher rate than that must still send its price offer. The offer tells the pool not to draw
	// this worker as a validator, who would be paid the lower rate.
	Rated bool
	// Stands is true if the worker already has an ask (a price) in force in a rate pool, and has not sent a newer sealed
	// ask. Standing is the rate of that ask. The pool requests no new ask from such a worker, but the worker may change its
	// rate by sending a sealed ask for Epoch.
	Stands   bool
	Standing escrow.Credits
}

// assignAsks adds to out the worker's AskDuty for each batch pool or rate pool that it serves. It omits a pool if the
// worker takes no new work there and has no ask to reveal.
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
		// A worker that takes no new work must still reveal an ask that it sealed earlier, or it loses the bond.
		closed := w.Draining || w.LeasedTo != (ID{})
		opens := p.Opens(w.ID)
		if closed && opens == 0 {
			continue
		}
		duty := AskDuty{EpochMillis: pool.Batch.EpochMillis, Pool: pool.Name, Epoch: p.Number + 1, Reserve: pool.Batch.Reserve, Metered: pool.Batch.Metered, Bond: s.readOnlyEnv(pool).AskBond(w), Sealed: closed || p.SealedBy(w.ID)}
		duty.Opens = opens
		out.Asks = append(out.Asks, duty)
	}
}

// assignRate adds a worker's AskDuty for a rate pool. If the worker has no ask in the pool, the duty
// requests one. Otherwise the duty only reports the rate of the existing ask.
func (s *State) assignRate(out *Assignments, w *build.Worker, pool *build.Pool, k *build.Market) {
	p := &k.Epoch
	opens, awaited := p.Opens(w.ID), p.Awaits(w.ID)
	if w.Draining && opens == 0 {
		return
	}
	rate, stands := k.Rate(w.ID)
	out.Asks = append(out.Asks, AskDuty{
		EpochMillis: pool.Rate.EpochMillis, Pool: pool.Name, Epoch: p.Number + 1, Reserve: pool.Rate.ValidatorRate, Metered: true, Rated: true,
		Bond: s.readOnlyEnv(pool).AskBond(w), Sealed: stands || awaited, Opens: opens, Stands: stands && !awaited, Standing: rate,
	})
}

// updateOffer changes a worker's offer. If the worker is now draining, the asks that it has sealed for the next epoch
// of batch pools and rate pools are withdrawn.
func (s *State) updateOffer(w *build.Worker, m *build.Update) build.Outcome {
	out := s.participants.setOffer(w, m)
	if out.Code != build.Done {
		return out
	}
	s.attendance.setDrains(w.ID, m.Draining)
	if m.Draining {
		s.withdrawAsks(w)
	}
	return out
}

// withdrawAsks withdraws the asks that a worker has sealed for coming epochs.
func (s *State) withdrawAsks(w *build.Worker) {
	for _, p := range s.markets.all() {
		if p.Lane.Asks() && w.In(p) {
			e, done := s.env(p)
			e.Market.Withdraw(e, w.ID)
			done()
		}
	}
}
