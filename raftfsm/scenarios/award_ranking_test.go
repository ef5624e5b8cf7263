package scenarios

import (
	"fmt"
	"slices"
	"testing"

	. "gavel/raftfsm"
	"gavel/raftfsm/auction"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// endBidding lets the time for bids pass, and the grace for a second bid too.
func (f *farm) endBidding(id ID) {
	f.t.Helper()
	f.tick(300)
	for b := f.build(id); b.State == build.Bidding && !b.BiddingDone; b = f.build(id) {
		f.tick(250)
	}
}

// sealBid places a worker's bid, and returns how to open it.
func (f *farm) sealBid(id ID, w int, price escrow.Credits, finish int64) (open build.Command) {
	f.t.Helper()
	a := f.build(id).Auction()
	f.must(f.command(f.workers[w], build.TypeBid, &build.PlaceBid{Build: id, Auction: a,
		Commitment: build.BidCommitment(f.state().Cluster(), a, build.AccountID(f.workers[w]), price, finish, ID{}, ID{})}))
	return f.command(f.workers[w], build.TypeReveal, &build.Reveal{Build: id, Auction: a, Price: price, FinishMillis: finish})
}

// openBids closes the bidding, opens bids and makes the award.
func (f *farm) openBids(id ID, opens ...build.Command) {
	f.t.Helper()
	f.endBidding(id)
	f.duties()
	for _, m := range opens {
		f.must(m)
	}
	f.duties()
}

func (f *farm) builderOf(id ID) int {
	f.t.Helper()
	b := f.build(id)
	if b.Builder() == nil {
		f.t.Fatalf("the build is %v, and has no builder: %s", b.State, b.Reason)
	}
	return f.workerIndex(b.Builder().Worker)
}

func flatFarm(t *testing.T, lane build.Lane, s build.Settings) *farm {
	return newFarm(t, farmOptions{lane: lane, workers: 8, replicas: 2, drop: 10_000 * credit, stake: 1_000 * credit, seed: 7,
		rules: func(pool *build.Pool, p *build.Params) { pool.Settings, p.LeaseMillis = s, 3_600_000 }})
}

// One worker won 22 of 22 auctions. With an equal chance the three lowest share them, at the fourth bid.
func TestEqualChanceSharesTheWork(t *testing.T) {
	// A spot pool adds 2/7 · (1 − 0.75), rounded up to a rate of 16,429.
	for lane, fourth := range map[build.Lane]escrow.Credits{build.LaneSpot: 821_450, build.LaneLease: bids(8)[3]} {
		f, wins := flatFarm(t, lane, build.Settings{Chance: 3}), map[int]int{}
		for range 22 {
			id := f.submit(0, f.terms(lane))
			f.auctioned(id, bids(8)...)
			wins[f.builderOf(id)]++
			f.work([]ID{id})
			if got := f.build(id).Payment; got != fourth {
				t.Fatalf("the builder is paid %v, want the fourth bid", got)
			}
		}
		if wins[0] == 0 || wins[1] == 0 || wins[2] == 0 || len(wins) != 3 {
			t.Errorf("%v: wins by worker: %v", lane, wins)
		}
		f.same()
	}
}

func TestEqualChanceSkipsTheBusyAndReplacesDefaulters(t *testing.T) {
	f := flatFarm(t, build.LaneSpot, build.Settings{Chance: 2})
	first, second := f.submit(0, f.terms(build.LaneSpot)), f.submit(0, f.terms(build.LaneSpot))
	f.duties()
	var opens []build.Command
	for w, p := range bids(5) {
		opens = append(opens, f.sealBid(second, w, p, 0))
	}
	f.openBids(first, f.sealBid(first, 1, credit, 0)) // worker 1 is busy from now on
	f.openBids(second, opens...)
	w, b := f.builderOf(second), f.build(second)
	if w != 0 && w != 2 || !b.Bids[1].Skipped || b.Reference != 10*credit-bids(5)[3] {
		t.Fatalf("worker %d wins at the reference %v, want worker 0 or 2 at the bid of worker 3", w, b.Reference)
	}
	f.must(f.command(f.workers[w], build.TypeAbandon, &build.LeaseRef{Build: second, Lease: b.Builder().Lease(second)}))
	if next := f.builderOf(second); next != 2-w && next != 3 {
		t.Errorf("worker %d succeeds worker %d", next, w)
	}
	f.work([]ID{first, second})
	if lost := -gained(f.build(second), f.build(second).Attempts[0].Worker); lost != 2*credit {
		t.Errorf("the defaulter pays %v, want the pay of two runs", lost)
	}
	if got := f.build(second).Payment; got != 821_450 { // 0.75 + 2/7 · (1 − 0.75)
		t.Errorf("the successor is paid %v, want the price of the first award", got)
	}
	f.same()
}

// A second bid that came after 300 ms was refused, and the requester paid its maximum: 10 in place of 1.2.
func TestBiddingWaitsForASecondBid(t *testing.T) {
	f := flatFarm(t, build.LaneSpot, build.Settings{})
	id := f.submit(0, f.terms(build.LaneSpot))
	f.duties()
	first := f.sealBid(id, 0, bids(2)[0], 0)
	for range 10 {
		f.tick(250)
		f.duties()
	}
	f.snapshotRestore(1)
	second := f.sealBid(id, 1, bids(2)[1], 0)
	f.tick(250)
	if !f.build(id).BiddingDone {
		t.Error("bidding goes on after the second bid")
	}
	f.openBids(id, first, second)
	f.work([]ID{id})
	if got := f.build(id).Payment; got != secondPay {
		t.Errorf("the builder is paid %v, want the second bid", got)
	}
	f.same()
}

// Each build here has one bid, and makes its bidder busy. The last one has nobody to wait for.
func TestBiddingWaitsOnlyForFreeWorkers(t *testing.T) {
	f := flatFarm(t, build.LaneSpot, build.Settings{})
	for w, want := range append(slices.Repeat([]int64{3_300}, 7), 300) {
		id := f.submit(0, f.terms(build.LaneSpot))
		f.duties()
		f.openBids(id, f.sealBid(id, w, credit, 0))
		if b := f.build(id); b.AwardedAt-b.OpenedAt != want {
			t.Errorf("with %d busy workers bidding took %d ms, want %d", w, b.AwardedAt-b.OpenedAt, want)
		}
	}
}

func TestEpochWaitsForASecondAsk(t *testing.T) {
	f := flatFarm(t, build.LaneBatch, build.Settings{})
	first := f.seal("pool", map[int]askTerms{0: {credit, 5}})
	id := f.submit(0, f.terms(build.LaneBatch))
	f.tick(2_000)
	second := f.seal("pool", map[int]askTerms{1: {2 * credit, 5}})
	first()
	second()
	f.duties()
	f.work([]ID{id})
	f.tick(10_000)
	if got := f.build(id).Payment; got != 2*credit {
		t.Errorf("the builder is paid %v, want the second ask", got)
	}
	f.same()
}

// Builds were allotted behind each other to the cheapest worker, and waited for it while others were idle.
func TestBatchBuildsGoToFreeWorkers(t *testing.T) {
	for _, metered := range []bool{false, true} {
		f := newFarm(t, farmOptions{lane: build.LaneBatch, workers: 8, replicas: 2, drop: 10_000 * credit, stake: 1_000 * credit,
			rules: func(pool *build.Pool, p *build.Params) {
				pool.Batch.Metered, pool.Batch.EpochMillis, p.LeaseMillis = metered, 100_000, 3_600_000
			}})
		open := f.seal("pool", map[int]askTerms{0: {credit, 9}, 1: {2 * credit, 9}, 2: {3 * credit, 9}})
		var ids []ID
		for range 4 {
			terms := f.terms(build.LaneBatch)
			terms.TimeoutMillis = 1_000
			ids = append(ids, f.submit(0, terms))
		}
		open()
		f.duties()
		for w, id := range ids[:3] {
			if got := f.builderOf(id); got != w {
				t.Fatalf("build %d is with worker %d", w, got)
			}
		}
		f.snapshotRestore(1)
		w, lease := f.startBuilder(ids[1])
		f.must(f.commitCommand(w, ids[1], lease, result("right", build.StatusExited)))
		if got := f.builderOf(ids[3]); got != 1 {
			t.Fatalf("the last build is with worker %d, want the first that was free again", got)
		}
		f.work(ids)
		f.tick(100_000)
		// Without one of the first two, worker 2 would have built. Without that one nobody had room.
		for i, want := range []escrow.Credits{3 * credit, 3 * credit, 10 * credit, 3 * credit} {
			if b := f.build(ids[i]); b.State != build.Settled || b.Share != want {
				t.Errorf("build %d is %v at a price of %v, want %v", i, b.State, b.Share, want)
			}
		}
		f.same()
	}
}

func TestAuctionIsRepeatedAtOnceForAFreeWorker(t *testing.T) {
	f := flatFarm(t, build.LaneSpot, build.Settings{})
	first, second := f.submit(0, f.terms(build.LaneSpot)), f.submit(0, f.terms(build.LaneSpot))
	f.duties()
	late := f.sealBid(second, 0, credit, 0)
	f.openBids(first, f.sealBid(first, 0, credit, 0))
	f.must(late)
	f.duties()
	if b := f.build(second); b.State != build.Bidding || b.AuctionNumber != 1 {
		t.Errorf("the build whose bidder is busy is %v in auction %d", b.State, b.AuctionNumber)
	}
}

func TestHolderDoesNotWaitForItsBusyWorker(t *testing.T) {
	f := leaseFarm(t, 3, 8)
	leased := f.buyLease(0, 4, credit)
	free := f.terms(build.LaneLease)
	free.Reserve, free.Value = 0, auction.Constant(0)
	long, patient, short := f.submit(0, f.terms(build.LaneLease)), f.submit(0, free), f.submit(0, f.terms(build.LaneLease))
	bids := prices(8)
	bids[leased] = 0
	f.auctioned(short, bids...)
	if f.builderOf(long) != leased || f.builderOf(short) == leased || f.build(patient).Dispatched {
		t.Fatal("want the first build with the leased worker, the one without a price waiting, and the last with another worker")
	}
	f.work([]ID{long, patient, short})
	if f.builderOf(patient) != leased {
		t.Error("the build without a price went to another worker")
	}
	f.same()
}

// The value is 10 until 5 s, 6 until 20 s and then 0. Worker 0 asks 3 for 2 s, and worker 1 asks 1 for 10 s. That is
// the validators' rate, so the winner gives up nothing unless lateness takes its whole price: then it gets 2/7 of a credit.
func TestScoreAuctionPaysTheValueDelivered(t *testing.T) {
	for took, want := range map[int64]escrow.Credits{1_000: 5 * credit, 6_000: credit, 30_000: 285_750} {
		f := flatFarm(t, build.LaneSpot, build.Settings{})
		terms := f.terms(build.LaneSpot)
		terms.Value.Steps = append(terms.Value.Steps, auction.Step{StartMillis: 5_000, Value: 6 * credit}, auction.Step{StartMillis: 20_000})
		id := f.submit(0, terms)
		f.duties()
		f.openBids(id, f.sealBid(id, 0, 3*credit, -2_000), f.sealBid(id, 1, credit, -10_000))
		f.tick(took)
		f.work([]ID{id})
		if got := f.build(id).Payment; f.builderOf(id) != 0 || got != want {
			t.Errorf("after %d ms worker %d is paid %v, want worker 0 and %v", took, f.builderOf(id), got, want)
		}
		f.same()
	}
}

// The fine for the limit ended the hold on the builder's stake, so the price that it owed was recorded and never taken.
func TestAClaimedTimeoutSavesNoNegativePrice(t *testing.T) {
	// With pay by time the builder owes 2 less 0.28575 for the validations that it gives up, and a fine of 1.
	for rules, want := range map[build.Rules]escrow.Credits{build.RulesPaid: 2 * credit, build.NewestRules: 2_714_250} {
		f, _ := spotUnder(t, rules)
		id := f.submit(0, f.terms(build.LaneSpot))
		f.auctioned(id, -50*credit, -2*credit)
		if lost := -f.builderEnds(id, "", build.StatusTimeout); lost != want {
			t.Errorf("rules %d: the builder loses %v, want %v", rules, lost, want)
		}
	}
}

func TestNegativePrices(t *testing.T) {
	const forgone = 285_750 // 2/7 of a credit, rounded up to a rate of 5,715
	for name, c := range map[string]struct {
		second, want escrow.Credits
	}{
		"one bid below 0": {bids(2)[1], secondPay},
		"two":             {-2 * credit, forgone - 2*credit},
		"both below −R":   {-40 * credit, forgone - 10*credit},
	} {
		f := flatFarm(t, build.LaneSpot, build.Settings{})
		before := f.balance(build.AccountID(f.requesters[0]))
		id := f.submit(0, f.terms(build.LaneSpot))
		f.auctioned(id, -50*credit, c.second)
		builder := f.build(id).Builder().Worker
		had := f.balance(builder)
		f.work([]ID{id})
		if b := f.build(id); b.State != build.Settled || b.Payment != c.want || f.balance(builder)-had > c.want {
			t.Errorf("%s: %v, the payment is %v and the builder has %v more, want %v", name, b.State, b.Payment, f.balance(builder)-had, c.want)
		}
		if paid := f.left(0, before); paid != c.want+2*credit+credit/10 {
			t.Errorf("%s: the requester has paid %v", name, paid)
		}
		f.same()
	}
	f, _ := spotUnder(t, build.RulesGuarded)
	id := f.submit(0, f.terms(build.LaneSpot))
	f.duties()
	open := f.sealBid(id, 0, -1, 0)
	f.openBids(id)
	f.refused(build.CodeMalformed, open)
}

// A leased worker that wants more than the farm's fee still serves its holder, if the pool pays that much.
func TestLeaseKnowsThePoolsFee(t *testing.T) {
	f := flatFarm(t, build.LaneLease, build.Settings{OwnFees: true, ValidatorFee: 3 * credit})
	leased := f.buyLease(0, 4, credit)
	for _, fee := range []escrow.Credits{2 * credit, 4 * credit} {
		f.must(f.command(f.workers[leased], build.TypeUpdate, &build.Update{Platforms: []string{"host"}, MinFee: fee}))
		if serves := f.worker(leased).LeasedTo != (ID{}); serves != (fee <= 3*credit) {
			t.Errorf("with a least fee of %v it serves its holder: %v", fee, serves)
		}
	}
}

// The second implementation judges every transcript: draws, prices below 0, falling values, busy bidders, defaults and disputes.
func TestRandomFlatAuctions(t *testing.T) {
	met := map[string]int{}
	for seed := range uint64(4) {
		f := newFarm(t, farmOptions{lane: build.LaneSpot, workers: 12, operators: 10, replicas: 1, drop: 100_000 * credit, stake: 10_000 * credit, seed: seed,
			rules: func(pool *build.Pool, p *build.Params) {
				pool.Settings.Chance, p.LeaseMillis = uint32(1+seed), 3_600_000
			}})
		for range 20 {
			terms := f.terms(build.LaneSpot)
			terms.Value.Steps = append(terms.Value.Steps, auction.Step{StartMillis: 500, Value: escrow.Credits(f.rng.IntN(11)) * credit})
			ids := []ID{f.submit(0, terms), f.submit(1, f.terms(build.LaneSpot))}
			f.duties()
			var opens []build.Command
			for _, id := range ids {
				for _, w := range f.rng.Perm(12)[:5+f.rng.IntN(7)] {
					opens = append(opens, f.sealBid(id, w, escrow.Credits(f.rng.IntN(24)-12)*credit, f.rng.Int64N(1_000)))
				}
			}
			f.openBids(ids[0], opens...)
			for _, id := range ids {
				if a := f.build(id).Builder(); a != nil && f.rng.IntN(3) == 0 {
					w := f.workers[f.workerIndex(a.Worker)]
					f.must(f.command(w, build.TypeAbandon, &build.LeaseRef{Build: id, Lease: a.Lease(id)}))
					f.must(f.command(w, build.TypeUpdate, &build.Update{Platforms: []string{"host"}})) // it is back
				}
			}
			for _, id := range ids {
				f.endRandomly(id)
				b := f.build(id)
				met[b.Verdict.String()]++
				if b.Payment < 0 {
					met["below 0"]++
				}
			}
		}
		f.same()
	}
	for _, what := range []string{"below 0", build.Agreed.String(), build.Judged.String(), build.NonDeterministic.String()} {
		if met[what] == 0 {
			t.Errorf("no build was %s: %v", what, met)
		}
	}
}

// endRandomly settles a build whose builder may be wrong or hit a limit, or whose results may all differ.
func (f *farm) endRandomly(id ID) {
	f.t.Helper()
	builder := f.build(id).Builder()
	if builder == nil {
		f.send(f.command(f.requesters[slices.IndexFunc(f.requesters, func(k []byte) bool { return build.AccountID(k) == f.build(id).Requester })], build.TypeCancel, &build.Cancel{Build: id}))
		return
	}
	worker, how := builder.Worker, f.rng.IntN(5)
	f.run(id, func(_ int, a *build.Attempt) (string, build.Status) {
		switch {
		case how == 0:
			return fmt.Sprint(f.rng.Uint64()), build.StatusExited
		case how == 1 && a.Worker == worker:
			return "wrong", build.StatusExited
		case how == 2 && a.Worker == worker:
			return "", build.StatusTimeout
		}
		return honest(0, a)
	})
	f.work([]ID{id})
}
