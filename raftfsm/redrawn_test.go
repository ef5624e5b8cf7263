package raftfsm

import (
	"testing"

	"gavel/raftfsm/build"
)

// A build of a private pool is drawn again, and every worker that is there has given it up before. It
// fails, and the second implementation of the rules, which the farm of the test asks about each settled
// build, agrees.
func TestADrawAmongThoseWhoFailed(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneHouse, workers: 3, replicas: 1, seed: 3})
	terms := f.terms(build.LaneHouse)
	terms.Validators = 1
	id := f.submit(0, terms)
	f.duties()
	tried := map[int]bool{}
	for n := range 2 {
		a := f.build(id).Builder()
		w := f.workerIndex(a.Worker)
		tried[w] = true
		for i := range 3 {
			if n == 1 && !tried[i] {
				f.draining(i, true)
			}
		}
		f.must(f.command(f.workers[w], build.TypeAbandon, &build.LeaseRef{Build: id, Lease: a.Lease(id)}))
	}
	for i := range tried {
		f.must(f.command(f.workers[i], build.TypeUpdate, &build.Update{Platforms: []string{"host"}}))
	}
	for range 3 {
		f.tick(1_000)
		f.duties()
	}
	if b := f.build(id); b.Verdict != build.Failed || b.AuctionNumber == 0 {
		t.Errorf("the build ended %s after %d draws", b.Verdict, b.AuctionNumber+1)
	}
}
