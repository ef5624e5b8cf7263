package raftfsm

import (
	"gavel/raftfsm/build"
	"gavel/raftfsm/draw"
)

// SlotsWanted returns how many slots each pool could use now. queued gives, for each pool, the number of
// runs that have not been submitted yet. If pool A shares pool B's workers, A's demand is also added to
// B's.
//
// A build needs a minimum number of separate machines, and one machine with many slots cannot replace
// them. So while a pool has a build without a verdict, its result is at least that number of machines,
// multiplied by the slot count of the pool's largest worker.
func (s *State) SlotsWanted(queued map[string]uint64) map[string]uint64 {
	runs, machines := map[string]uint64{}, map[string]uint64{} // runs are counted in millionths, because only a share of the builds is sampled
	for _, b := range s.builds.liveInOrder() {
		pool, _ := s.markets.pool(b.Terms.Pool)
		if b.Verdict == 0 {
			runs[pool.Name] += b.RunsLeftPPM()
			machines[pool.Name] = max(machines[pool.Name], uint64(pool.LeastDomains(b.Terms.Validators)))
		}
	}
	wanted := map[string]uint64{}
	for _, pool := range s.markets.all() {
		slots := uint32(1)
		for _, w := range s.participants.workersOfPool(pool) {
			slots = max(slots, w.Slots)
		}
		n := max((runs[pool.Name]+draw.PPM-1)/draw.PPM+queued[pool.Name], machines[pool.Name]*uint64(slots))
		wanted[pool.Name] += n
		if pool.Shares != "" {
			wanted[pool.Shares] += n
		}
	}
	return wanted
}

// Awaits reports whether an account has a build that has not settled, in any pool, and is allowed to submit to the
// given pool.
func (s *State) Awaits(account ID, pool string) bool {
	_, out := s.poolFor(account, pool, true)
	return out.Code == build.Done && s.builds.anyOf(account)
}

func (bs *builds) anyOf(requester ID) bool {
	for _, b := range bs.live { // any match is enough, so the order does not matter
		if b.Requester == requester {
			return true
		}
	}
	return false
}
