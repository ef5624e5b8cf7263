package scenarios

import (
	"testing"

	. "gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

func TestCheapestFreeWorkerBuilds(t *testing.T) {
	f := rateFarm(t, farmOptions{operators: 7}, 1_000, 2_000, 3_000, 4_000, 5_000, 6_000, 7_000, 1_500) // the last is of the first one's operator
	var ids []ID
	for _, want := range []struct {
		worker int
		rate   escrow.Credits
	}{{0, 2_000}, {7, 2_000}, {1, 3_000}, {2, 4_000}, {3, 5_000}, {4, 6_000}, {5, 7_000}, {6, validatorRate}} {
		ids = append(ids, f.submit(0, f.sized(50)))
		f.wantAward(ids[len(ids)-1], want.worker, want.rate)
	}
	plain := f.submit(0, f.sized(50, func(t *build.Terms) { t.Priority = credit }))
	urgent := f.submit(0, f.sized(50, func(t *build.Terms) { t.Priority = 3 * credit }))
	f.snapshotRestore(1)
	f.must(f.command(f.requesters[0], build.TypeCancel, &build.Cancel{Build: ids[3]}))
	f.wantAward(urgent, 2, validatorRate)
	if got := f.build(urgent).PriorityCharge; got != credit || f.build(plain).State != build.Queued {
		t.Errorf("the place in the queue costs %v, and the other build is %v", got, f.build(plain).State)
	}
	f.same()
}

// One worker won 22 of 22 auctions.
func TestEqualRatesShareTheWork(t *testing.T) {
	for m, rates := range map[uint32][]escrow.Credits{0: {1_000, 1_000, 1_000, 4_000, 5_000, 6_000}, 3: risingRates(6)} {
		f := rateFarm(t, farmOptions{replicas: 1, rules: func(p *build.Pool, _ *build.Params) { p.Settings.Chance = m }}, rates...)
		won := make([]int, len(rates))
		for range 90 {
			id := f.submit(0, f.sized(50))
			f.duties()
			b := f.build(id)
			won[f.workerIndex(b.Builder().Worker)]++
			if want := rates[max(1, m)]; b.Share != want {
				t.Fatalf("m = %d: the rate is %d, want %d", m, b.Share, want)
			}
			f.must(f.command(f.requesters[0], build.TypeCancel, &build.Cancel{Build: id}))
		}
		if min(won[0], won[1], won[2]) < 15 || won[0]+won[1]+won[2] != 90 {
			t.Errorf("m = %d: the workers won %v", m, won)
		}
	}
}

func TestRateBuildLeavesItsDefaulter(t *testing.T) {
	f := rateFarm(t, farmOptions{}, risingRates(7)...)
	id := f.submit(0, f.sized(5_000))
	first := f.build(id).Attempts[0]
	f.send(f.command(f.workers[0], build.TypeAbandon, &build.LeaseRef{Build: id, Lease: first.Lease(id)}), f.command(f.workers[0], build.TypeUpdate, &build.Update{Platforms: []string{"host"}}))
	f.wantAward(id, 1, 3_000)
	if b := f.runTimed(id, 5_000, takes(5_000)); b.Verdict != build.Agreed || b.Transfers[1].Purpose != "silence" || b.Transfers[1].Amount != 20*5_020 {
		t.Errorf("the build is %v, with the transfers %+v", b.Verdict, b.Transfers)
	}
}

// A free worker that has too little stake for a long queue does not make the queue lose its order, or hide a build that it can take.
func TestPoorFreeWorkerDoesNotStirTheQueue(t *testing.T) {
	f := rateFarm(t, farmOptions{}, risingRates(7)...)
	f.must(f.command(f.workers[6], build.TypeStake, &build.Stake{Amount: credit/2 - 20_000*credit}))
	var ids []ID
	for i := range int64(60) {
		ids = append(ids, f.submit(0, f.sized(5_000+i)))
	}
	f.wantAward(f.submit(0, f.sized(50)), 6, validatorRate)
	f.must(f.command(f.requesters[0], build.TypeCancel, &build.Cancel{Build: ids[0]}))
	f.wantAward(ids[6], 0, validatorRate)
	for _, id := range ids[7:] {
		if b := f.build(id); b.Version != 1 {
			t.Fatalf("a waiting build has changed %d times", b.Version-1)
		}
	}
}

// A rate pool takes each slot in the entry that frees it, and yet a flat pool with the same workers gets its turn.
func TestRatePoolLeavesASlotToAnAuction(t *testing.T) {
	f := rateFarm(t, farmOptions{}, risingRates(7)...)
	f.extraPool(build.Pool{Name: "spot", Lane: build.LaneSpot})
	var ids []ID
	for range 10 {
		ids = append(ids, f.submit(0, f.sized(50)))
	}
	terms := f.terms(build.LaneSpot)
	terms.Pool = "spot"
	flat := f.submit(0, terms)
	f.must(f.command(f.requesters[0], build.TypeCancel, &build.Cancel{Build: ids[0]}))
	f.auctioned(flat, prices(7)...)
	if b := f.build(flat); b.State != build.Awarded {
		t.Errorf("the flat build is %v", b.State)
	}
}

func TestLeasedWorkerBuildsForItsHolderAtARate(t *testing.T) {
	f := leaseFarm(t, 3, 8)
	f.extraPool(build.Pool{Name: "rate", Lane: build.LaneRate, Rate: build.DefaultRateRules()})
	leased := f.buyLease(0, 2, 5*credit)
	asks := map[int]askTerms{}
	for w := range f.workers {
		asks[(leased+w)%8] = askTerms{1_000 * escrow.Credits(w+1), 1}
	}
	open := f.seal("rate", asks)
	f.tick(300)
	open()
	inRate := func(t *build.Terms) { t.Pool = "rate" }
	f.wantAward(f.submit(1, f.sized(50, inRate)), (leased+1)%8, 3_000)
	f.wantAward(f.submit(0, f.sized(50, inRate)), leased, 3_000)
}

// A build that no machine can run fines each domain twice, and not again and again until its deadline.
func TestRateBuildThatAllGiveUp(t *testing.T) {
	const workers = 7
	f := rateFarm(t, farmOptions{}, risingRates(workers)...)
	id := f.submit(0, f.sized(5_000))
	for n := 0; f.build(id).Builder() != nil; n++ {
		if n == 2*workers {
			t.Fatalf("the build is awarded after %d workers have given it up %d times", workers, n)
		}
		a := f.build(id).Builder()
		w := f.workers[f.workerIndex(a.Worker)]
		f.send(f.command(w, build.TypeAbandon, &build.LeaseRef{Build: id, Lease: a.Lease(id)}), f.command(w, build.TypeUpdate, &build.Update{Platforms: []string{"host"}}))
	}
	f.tick(f.build(id).Terms.DeadlineMillis - f.state().Now())
	if b := f.build(id); b.Verdict != build.Expired || len(b.Attempts) != 2*workers {
		t.Errorf("the build is %v after %d attempts", b.Verdict, len(b.Attempts))
	}
}
