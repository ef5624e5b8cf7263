package raftfsm

import (
	"testing"

	"gavel/raftfsm/build"
)

// A build that shares its worker with a seat gets the time that the seat takes from it, and no other build does.
func TestBoundGrowsBesideASeat(t *testing.T) {
	for rules, want := range map[build.Rules]int64{build.NewestRules: 1_000, build.RuleSeatsBeside.Since() - 1: 0} {
		f, id, _ := awardedUnder(t, rules, build.LaneSpot, 1_000_000)
		w, lease := f.startBuilder(id)
		grown := func(engaged uint32) int64 {
			before := f.build(id).Builder().BoundUntil
			f.tick(2_000)
			for _, r := range f.replicas {
				worker, _ := r.state.Worker(f.build(id).Builder().Worker)
				worker.Slots, worker.Engaged = 1, engaged
			}
			f.must(f.command(f.workers[w], build.TypeHeartbeat, &build.LeaseRef{Build: id, Lease: lease}))
			return f.build(id).Builder().BoundUntil - before
		}
		if alone, beside := grown(1), grown(2); alone != 0 || beside != want {
			t.Errorf("rules %d: in 2 s the bound grew by %d ms alone and by %d ms beside a seat, want 0 and %d", rules, alone, beside, want)
		}
	}
}
