package scenarios

import (
	"slices"
	"testing"

	. "gavel/raftfsm"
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
				worker, _ := r.State().Worker(f.build(id).Builder().Worker)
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

// A validator was fined because a short build waited for the memory of a long one. Its wait must end with that build,
// or a validator could hold a verdict up for ever.
func TestAValidatorMayWaitForItsEarlierRun(t *testing.T) {
	f := newSizedFarm(t, build.LaneHouse, "LLL")
	lasting := func(millis int64) func(*build.Terms) {
		return func(t *build.Terms) { t.TimeoutMillis, t.Validators = millis, 2 }
	}
	long := f.awarded(sizeOf(8000, 0), lasting(3_600_000))
	busy, longLease := f.startBuilder(long)
	short := f.awarded(sizeOf(8000, 0), lasting(1_000))
	f.commits(short, f.build(short).Builder(), *finishedResult("right"))
	f.duties()
	var waiting ID
	for _, a := range slices.Clone(f.build(short).Attempts[1:]) {
		if f.workerIndex(a.Worker) == busy {
			waiting = a.Lease(short)
		} else {
			f.commits(short, &a, *finishedResult("right"))
		}
	}
	seat := func() *build.Attempt { return f.build(short).Attempt(waiting) }
	first := seat().BoundUntil - seat().AssignedAt
	// waits sends heartbeats for twice the seat's first time limit, or until the seat is lost.
	waits := func() {
		for until := f.state().Now() + 2*first; f.state().Now() < until && seat().Active(); f.tick(2_000) {
			f.must(f.command(f.workers[busy], build.TypeHeartbeat, &build.LeaseRef{Build: short, Lease: waiting}))
			if f.build(long).Verdict == 0 {
				f.must(f.command(f.workers[busy], build.TypeHeartbeat, &build.LeaseRef{Build: long, Lease: longLease}))
			}
		}
	}
	waits()
	if !seat().Active() {
		t.Fatalf("the validator's assignment is %v while its earlier run lasts", seat().State)
	}
	f.must(f.command(f.requesters[0], build.TypeCancel, &build.Cancel{Build: long}))
	waits()
	if !seat().GaveUp {
		t.Errorf("the validator's assignment is %v long after its earlier run has ended", seat().State)
	}
}
