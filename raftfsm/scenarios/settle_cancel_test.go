package scenarios

import (
	"testing"

	. "gavel/raftfsm"
	"gavel/raftfsm/auction"
	"gavel/raftfsm/build"
)

// startBuilder has a build's builder begin, and returns its number and its assignment.
func (f *farm) startBuilder(id ID) (int, ID) {
	b := f.build(id)
	w, lease := f.workerIndex(b.Builder().Worker), b.Builder().Lease(id)
	f.must(f.command(f.workers[w], build.TypeStart, &build.LeaseRef{Build: id, Lease: lease}))
	return w, lease
}

// The owner or the admin stops a builder. It is paid for its two seconds, and the treasury gets as much for each validator.
func TestCancelARunningBuild(t *testing.T) {
	for _, byAdmin := range []bool{false, true} {
		f, before := spot(t)
		id := f.submit(0, f.terms(build.LaneSpot))
		f.auctioned(id, bids(8)...)
		w, lease := f.startBuilder(id)
		f.tick(f.build(id).Builder().StartedAt + 1_980 - f.state().Now())
		for _, other := range [][]byte{f.requesters[1], f.workers[w]} {
			f.refused(build.CodeNotAllowed, f.command(other, build.TypeCancel, &build.Cancel{Build: id}))
		}
		by := f.requesters[0]
		if byAdmin {
			by = f.admin
		}
		f.must(f.command(by, build.TypeCancel, &build.Cancel{Build: id}))
		b := f.build(id)
		const second, validators = 2 * 15_000, 2 * 2 * validatorRate
		if b.State != build.Settled || b.Verdict != build.Cancelled || b.Payment != second || f.left(0, before) != second+validators+credit/10 {
			t.Errorf("%s: %v, %v, the builder got %v, the requester paid %v", b.Reason, b.State, b.Verdict, b.Payment, f.left(0, before))
		}
		f.refused(build.CodeStale, f.commitCommand(w, id, lease, result("late", build.StatusExited)))
		f.same()
	}
}

// Whoever could cancel after the commitment could save a forger from its validators.
func TestNobodyCancelsAfterTheCommitment(t *testing.T) {
	f, _ := spot(t)
	id := f.submit(0, f.terms(build.LaneSpot))
	f.auctioned(id, prices(8)...)
	w, lease := f.startBuilder(id)
	f.must(f.commitCommand(w, id, lease, result("forged", build.StatusExited)))
	for _, by := range [][]byte{f.requesters[0], f.admin} {
		f.refused(build.CodeWrongState, f.command(by, build.TypeCancel, &build.Cancel{Build: id}))
		f.duties()
	}
}

func TestCancelInAMeteredPool(t *testing.T) {
	f := batchFarm(t, auction.PricingFirst, true, 13)
	open := f.seal("pool", map[int]askTerms{0: {credit / 100, 5}})
	terms := f.terms(build.LaneBatch)
	terms.TimeoutMillis, terms.Reserve, terms.Budget = 4_000, 40*credit, 100*credit
	id := f.submit(0, terms)
	f.tick(300)
	open()
	f.duties()
	f.startBuilder(id)
	f.tick(3_000)
	f.must(f.command(f.requesters[0], build.TypeCancel, &build.Cancel{Build: id}))
	f.tick(20_000)
	if b := f.build(id); b.State != build.Settled || b.Verdict != build.Cancelled || b.Payment != 3*credit/100 {
		t.Errorf("%v, %v, paid %v for three seconds", b.State, b.Verdict, b.Payment)
	}
	f.same()
}
