package raftfsm

import (
	"gavel/raftfsm/build"
	"gavel/raftfsm/draw"
)

// SlotsWanted returns for each pool how many slots it could use now, if so many runs wait outside the farm. A pool
// that shares workers counts for the pool that has them too. A build needs several machines, however many slots each
// has. So the figure is at least the slots of that many of the pool's largest workers, unless it is 0.
func (s *State) SlotsWanted(queued map[string]uint64) map[string]uint64 {
	runs, machines := map[string]uint64{}, map[string]uint64{} // runs in millionths, because builds are sampled
	for _, b := range s.builds.liveInOrder() {
		if pool, _ := s.markets.pool(b.Terms.Pool); b.Verdict == 0 {
			runs[pool.Name] += b.RunsLeftPPM()
			machines[pool.Name] = max(machines[pool.Name], uint64(pool.LeastDomains(b.Terms.Validators)))
		}
	}
	wanted := map[string]uint64{}
	for _, pool := range s.markets.all() {
		slots := uint32(1)
		for _, w := range s.participants.serving(pool) {
			slots = max(slots, w.Slots)
		}
		n := max((runs[pool.Name]+draw.PPM-1)/draw.PPM+queued[pool.Name], machines[pool.Name]*uint64(slots))
		if wanted[pool.Name] += n; pool.Shares != "" {
			wanted[pool.Shares] += n
		}
	}
	return wanted
}

// Awaits says that an account has a build under way, and may submit to a pool.
func (s *State) Awaits(account ID, pool string) bool {
	_, out := s.poolFor(account, pool, true)
	return out.Code == build.Done && s.builds.anyOf(account)
}

func (bs *builds) anyOf(requester ID) bool {
	for _, b := range bs.live { // any match will do
		if b.Requester == requester {
			return true
		}
	}
	return false
}
