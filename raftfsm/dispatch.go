package raftfsm

import (
	"cmp"
	"slices"

	"gavel/raftfsm/build"
)

// dispatch lets queued builds go on, as each pool's lane says.
func (s *State) dispatch() {
	if !s.groupKeys.ready() || s.builds.liveCount() == 0 {
		return
	}
	pools := s.markets.all()
	for _, pool := range pools {
		if s.groupKeys.draining() { // during a handover running builds end and none is begun
			s.seal(pool)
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

// dispatchRates awards the waiting builds of a rate pool. It takes a slot in the entry that frees it, so it comes last,
// and leaves one slot while a pool with the same workers holds an auction or draws a builder. That pool would starve otherwise.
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
	done() // only now does the queue move
}

// seal asks for the shared signature from which a batch pool's committed builds draw
// their validators.
func (s *State) seal(pool *build.Pool) {
	if committed := s.builds.committed(pool.Name); pool.Lane == build.LaneBatch && len(committed) > 0 {
		e, done := s.env(pool)
		e.Market.Seal(e, committed)
		done()
	}
}

// dispatchPool lets as many queued builds go on as the pool has idle workers beyond
// those that running auctions will take. The highest priority extra comes first, then
// the oldest. Builds of batch pools are allotted to asks at once.
func (s *State) dispatchPool(pool *build.Pool) {
	if pool.Lane == build.LaneBatch {
		s.dispatchBatch(pool)
		return
	}
	waiting := s.builds.waiting(pool.Name)
	if len(waiting) == 0 {
		return
	}
	open, idle, leased := s.builds.auctioned(pool.Name), 0, map[ID]int{} // leased by holder
	for _, w := range s.participants.everyWorker() {
		switch {
		case !w.In(pool) || !w.Idle() || s.standsBy(pool, w):
		case w.LeasedTo == ID{}:
			idle++
		default:
			leased[w.LeasedTo]++
		}
	}
	if open >= idle && len(leased) == 0 && pool.Lane != build.LaneLottery { // nobody is free
		return
	}
	e, done := s.env(pool)
	defer done()
	waiting = slices.DeleteFunc(slices.Clone(waiting), func(b *build.Build) bool { return b.NotBefore > s.now || b.AwaitsWorkers(e) })
	switch pool.Lane {
	case build.LaneLease:
		waiting = e.Market.Leased(e, waiting)
	case build.LaneLottery:
		waiting = e.Market.Admitted(e, waiting, idle-open)
	}
	for i, b := range waiting {
		if open < idle+leased[b.Requester] { // leased workers serve their holder in every pool that shares them
			e.Build(b.ID).Dispatch(waiting[i+1:])
			open++
		}
	}
}

// dispatchBatch begins allotted builds, seals committed ones and allots those that
// wait.
func (s *State) dispatchBatch(pool *build.Pool) {
	begin := func() {
		if allotted := s.builds.allotted(pool.Name); len(allotted) > 0 {
			e, done := s.env(pool)
			e.Market.Begin(e, allotted)
			done() // the queue has moved
		}
	}
	begin() // builds that cannot begin go back to the queue
	e, done := s.env(pool)
	e.Market.Seal(e, s.sealable(pool.Name))
	e.Market.Allot(e, slices.Clone(s.builds.waiting(pool.Name)))
	done()
	begin()
}
