package raftfsm

import (
	"cmp"
	"slices"

	"gavel/raftfsm/build"
)

// dispatch starts queued builds in all pools. Each pool gives them out in its own way, such as by auction or by lot.
func (s *State) dispatch() {
	if !s.groupKeys.ready() || s.builds.liveCount() == 0 {
		return
	}
	pools := s.markets.all()
	for _, pool := range pools {
		if s.groupKeys.draining() { // while the coordinators hand over their group key, no new build starts
			s.requestBatchDraw(pool)
		} else if pool.Lane != build.LaneRate {
			s.dispatchPool(pool)
		}
	}
	for _, pool := range pools {
		if pool.Lane == build.LaneRate && !s.groupKeys.draining() {
			s.dispatchRates(pool, pools)
		}
	}
}

// dispatchRates gives the waiting builds of a rate pool to free workers. A rate pool can refill a slot in the same Raft
// entry that frees it, so it could starve other pools that share its workers. To prevent that, rate pools are
// dispatched last. A rate pool also leaves one slot free while a pool of another lane that shares its workers holds an
// auction or draws a builder.
func (s *State) dispatchRates(pool *build.Pool, pools []*build.Pool) {
	waiting := s.builds.waiting(pool.Name)
	if len(waiting) == 0 {
		return
	}
	spared := 0
	for _, p := range pools {
		if p.Lane != build.LaneRate && cmp.Or(p.Shares, p.Name) == cmp.Or(pool.Shares, pool.Name) && s.builds.auctioned(p.Name) > 0 {
			spared = 1
		}
	}
	e, done := s.env(pool)
	e.Market.Award(e, waiting, s.builds.auctioned(pool.Name), spared)
	done() // updates the queue; this must come after Award, which iterates over the queue
}

// requestBatchDraw requests one beacon signature for all builds of a batch pool whose builders have committed to a result. The
// validators of all these builds are drawn from that signature.
func (s *State) requestBatchDraw(pool *build.Pool) {
	if committed := s.builds.committed(pool.Name); pool.Lane == build.LaneBatch && len(committed) > 0 {
		e, done := s.env(pool)
		e.Market.Seal(e, committed)
		done()
	}
}

// dispatchPool starts one queued build for each idle worker that no running auction needs. Builds with a higher priority fee
// start first, and then older builds. In a private pool the accounts take turns.
// A batch pool instead matches all builds to the workers' price offers at once.
func (s *State) dispatchPool(pool *build.Pool) {
	if pool.Lane == build.LaneBatch {
		s.dispatchBatch(pool)
		return
	}
	waiting := s.builds.waiting(pool.Name)
	if len(waiting) == 0 {
		return
	}
	open, idle, leased := s.builds.auctioned(pool.Name), 0, map[ID]int{} // `leased` counts idle leased workers by holder
	for _, w := range s.participants.everyWorker() {
		switch {
		case !w.In(pool) || !w.Idle() || s.skipsSuspended(pool, w):
		case w.LeasedTo == ID{}:
			idle++
		default:
			leased[w.LeasedTo]++
		}
		if idle >= open+len(waiting) && pool.Lane != build.LaneLottery { // every waiting build can start
			break
		}
	}
	if open >= idle && len(leased) == 0 && pool.Lane != build.LaneLottery { // no worker is free
		return
	}
	e, done := s.env(pool)
	defer done()
	waiting = slices.DeleteFunc(slices.Clone(waiting), func(b *build.Build) bool { return b.NotBefore > s.now || b.AwaitsWorkers(e) })
	waiting = build.WithRoom(e, waiting)
	switch pool.Lane {
	case build.LaneHouse:
		if s.Rules().Has(build.RuleAccountsTakeTurns) {
			waiting = s.inTurns(pool, waiting)
		}
	case build.LaneLease:
		waiting = e.Market.Leased(e, waiting)
	case build.LaneLottery:
		waiting = e.Market.Admitted(e, waiting, idle-open)
	}
	for i, b := range waiting {
		if open < idle+leased[b.Requester] { // a leased worker serves the lease holder in every pool that shares the worker
			e.Build(b.ID).Dispatch(waiting[i+1:])
			open++
		}
	}
}

// dispatchBatch advances a batch pool. It starts the builds that have been allotted to a worker, requests
// the validator draw for committed builds, and allots waiting builds to workers.
func (s *State) dispatchBatch(pool *build.Pool) {
	begin := func() {
		if allotted := s.builds.allotted(pool.Name); len(allotted) > 0 {
			e, done := s.env(pool)
			e.Market.Begin(e, allotted)
			done() // updates the queue
		}
	}
	begin() // builds that cannot begin go back to the queue
	e, done := s.env(pool)
	e.Market.Seal(e, s.sealable(pool.Name))
	e.Market.Allot(e, slices.Clone(s.builds.waiting(pool.Name)))
	done()
	begin()
}
