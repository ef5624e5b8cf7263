package scenarios

import (
	"slices"
	"testing"

	. "gavel/raftfsm"
	"gavel/raftfsm/auction"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// eachGuard runs an attack under the last rules that it beats, and under the newest.
func eachGuard(t *testing.T, play func(t *testing.T, rules build.Rules, guarded bool)) {
	t.Run("rules 7", func(t *testing.T) { play(t, build.RulesOperated, false) })
	t.Run("newest rules", func(t *testing.T) { play(t, build.NewestRules, true) })
}

// willing lists the prices of those who bid for a build as package worker decides it: they have a slot,
// and the bond that they are told. Worker 0 colludes, and asks 9 credits.
func (f *farm) willing(id ID) []escrow.Credits {
	f.duties()
	out := bids(len(f.workers))
	out[0] = 9 * credit
	for w, k := range f.workers {
		asked := f.state().Assignments(build.AccountID(k))
		if len(asked.Leases) > 0 || !slices.ContainsFunc(asked.Auctions, func(o AuctionOffer) bool { return o.Build == id && o.Bond <= asked.FreeStake }) {
			out[w] = 0
		}
	}
	return out
}

// Under rules 7 the bids for a decoy held the free stake of all honest workers. A colluder then bid
// alone for a stranger's build, and was paid its maximum price.
func TestDecoyBidsDoNotRaiseThePrice(t *testing.T) {
	eachGuard(t, func(t *testing.T, rules build.Rules, guarded bool) {
		f, _ := spotUnder(t, rules)
		f.lockStakes(1, 1)
		id := f.submit(0, f.terms(build.LaneSpot))
		f.auctioned(id, f.willing(id)...)
		want := map[bool]escrow.Credits{false: 10 * credit, true: 785_750}[guarded] // 0.7 + 2/7 · (1 − 0.7), at a rate of 15,715
		if got := f.builderEnds(id, "right", build.StatusExited); got != want {
			t.Errorf("the builder is paid %v, want %v", got, want)
		}
	})
}

// seatEverybody has worker 0 commit to a decoy whose seats hold nearly all the stake of others. The seats
// commit too, so only the stake keeps them from other work.
func (f *farm) seatEverybody(validators uint32) ID {
	f.t.Helper()
	terms := f.terms(build.LaneSpot)
	terms.Validators, terms.Reserve = validators, 995*credit
	terms.Value, terms.Budget = auction.Constant(terms.Reserve), terms.MinBudget(&f.genesis.Params)
	id := f.submit(1, terms)
	f.auctioned(id, prices(len(f.workers))...)
	w, lease := f.startBuilder(id)
	f.must(f.commitCommand(w, id, lease, result("right", build.StatusExited)))
	f.duties()
	for _, a := range slices.Clone(f.build(id).Attempts[1:]) {
		w := f.workerIndex(a.Worker)
		f.must(f.command(f.workers[w], build.TypeStart, &build.LeaseRef{Build: id, Lease: a.Lease(id)}))
		f.must(f.commitCommand(w, id, a.Lease(id), result("right", build.StatusExited)))
	}
	return id
}

// Under rules 7 a seat, which costs one fee, held all that a worker had.
func TestDecoySeatsLeaveStakeToWinWith(t *testing.T) {
	eachGuard(t, func(t *testing.T, rules build.Rules, guarded bool) {
		f, _ := spotUnder(t, rules)
		decoy := f.seatEverybody(4)
		for _, a := range f.build(decoy).Attempts[1:] {
			if free := f.state().Assignments(a.Worker).FreeStake; (free >= 500*credit) != guarded {
				t.Errorf("a validator has %v of 1000 credits free", free)
			}
		}
		f.open()
		f.deliver(decoy)
		f.same()
	})
}

// winAll has each of the first n workers win a decoy of the second requester, with a stake of most of what it has.
func (f *farm) winAll(n int) (decoys []ID) {
	f.t.Helper()
	for w := range n {
		terms := f.terms(build.LaneSpot)
		terms.Validators, terms.Reserve = 4, 995*credit
		terms.Value, terms.Budget = auction.Constant(credit), terms.MinBudget(&f.genesis.Params)
		decoys = append(decoys, f.submit(1, terms))
		f.auctioned(decoys[w], append(make([]escrow.Credits, len(f.workers)-1-w), credit)...)
	}
	return decoys
}

// crowdedFarm has decoys running on all workers but the first two.
func crowdedFarm(t *testing.T, rules build.Rules, slots uint32) (f *farm, decoys []ID) {
	f = newFarm(t, farmOptions{lane: build.LaneSpot, workers: 8, replicas: 2, drop: 10_000 * credit, stake: 1_000 * credit, seed: 7, under: rules, slots: slots,
		rules: func(_ *build.Pool, p *build.Params) { p.LeaseMillis = 3_600_000 }})
	return f, f.winAll(6)
}

func (f *farm) cancelAll(ids []ID) {
	for _, id := range ids {
		f.must(f.command(f.requesters[1], build.TypeCancel, &build.Cancel{Build: id}))
	}
}

// Under rules 7 the last free worker was paid the maximum price, whatever it bid. The decoys take the
// others' slots or their stake, and are cancelled as soon as the auction is open. Now it gets the
// validators' rate.
func TestCrowdedAuctionLimitsThePrice(t *testing.T) {
	eachGuard(t, func(t *testing.T, rules build.Rules, guarded bool) {
		for slots := uint32(1); slots <= 2; slots++ {
			f, decoys := crowdedFarm(t, rules, slots)
			id := f.submit(0, f.terms(build.LaneSpot))
			f.duties()
			f.cancelAll(decoys)
			f.snapshotRestore(1)
			f.auctioned(id, credit)
			want := map[bool]escrow.Credits{false: 10 * credit, true: credit}[guarded]
			if got := f.builderEnds(id, "right", build.StatusExited); got != want {
				t.Errorf("%d slots: the lone bidder is paid %v, want %v", slots, got, want)
			}
		}
	})
}

// A bid above the ceiling does not win until the build has waited for half of its time.
func TestDearBuildWaitsForHalfOfItsTime(t *testing.T) {
	f, _ := crowdedFarm(t, build.NewestRules, 1)
	terms := f.terms(build.LaneSpot)
	scored(&terms)
	terms.DeadlineMillis = f.state().Now() + 30_000
	id := f.submit(0, terms)
	for _, want := range []build.State{build.Queued, build.Queued, build.Awarded} {
		f.auctioned(id, 9*credit)
		if b := f.build(id); b.State != want {
			t.Fatalf("after %d ms the build is %v, want %v", f.state().Now()-b.SubmittedAt, b.State, want)
		}
		f.tick(5_000)
	}
	f.same()
}

// A bidder whose stake is held elsewhere is passed over, and the build waits for it. If it keeps its bid
// shut it owes the fine, and a withdrawal does not save it.
func TestBidWithoutFreeStake(t *testing.T) {
	t.Run("rules 9", func(t *testing.T) { bidWithoutFreeStake(t, build.RulesAssured, 22*credit) })
	t.Run("newest rules", func(t *testing.T) { bidWithoutFreeStake(t, build.NewestRules, credit) })
}

func bidWithoutFreeStake(t *testing.T, rules build.Rules, fine escrow.Credits) {
	f, decoys := crowdedFarm(t, rules, 2)
	id := f.submit(0, f.terms(build.LaneSpot))
	f.auctioned(id, 0, 0, credit)
	if b := f.build(id); b.State != build.Queued {
		t.Fatalf("the build is %v: %s", b.State, b.Reason)
	}
	f.tick(1_000)
	f.duties()
	b, bidder := f.build(id), build.AccountID(f.workers[2])
	f.must(f.command(f.workers[2], build.TypeBid, &build.PlaceBid{Build: id, Auction: b.Auction(), Commitment: ID{1}}))
	f.cancelAll(decoys)
	f.must(f.command(f.workers[2], build.TypeStake, &build.Stake{Amount: -1_000 * credit}))
	had := f.balance(bidder)
	f.endBidding(id)
	f.duties()
	f.tick(30_000)
	if a := f.account(f.workers[2]); had-f.balance(bidder) != fine || a.Held != 0 {
		t.Errorf("the bidder has lost %v, want %v; %v are still being withdrawn", had-f.balance(bidder), fine, a.Held)
	}
	f.snapshotRestore(1)
	f.same()
}

// Under rules 7 a worker whose stake a decoy held could not ask in a batch pool. Now it can, and owes
// what its bond lacks if it keeps the ask shut.
func TestDecoyDoesNotKeepAWorkerFromAsking(t *testing.T) {
	eachGuard(t, func(t *testing.T, rules build.Rules, guarded bool) {
		f, decoys := crowdedFarm(t, rules, 2)
		pool := build.Pool{Name: "burst", Lane: build.LaneBatch, Domain: build.DomainOperator, Shares: "pool",
			Batch: build.BatchRules{EpochMillis: 10_000, Reserve: 10 * credit, Pricing: auction.PricingVCG}}
		if guarded { // four fees are more than the reserve
			pool.Settings = build.Settings{OwnFees: true, ValidatorFee: 3 * credit}
		}
		f.must(f.command(f.admin, build.TypePool, &build.MakePool{Pool: pool}))
		worker := build.AccountID(f.workers[7])
		asked := f.state().Assignments(worker)
		out := f.send(f.command(f.workers[7], build.TypeAsk, &build.PlaceAsk{Pool: "burst", Epoch: 1, Commitment: ID{1}}))[0]
		if told := asked.Asks[0].Bond <= asked.FreeStake; told != guarded || (out.Code == build.Done) != guarded {
			t.Fatalf("a bond of %v with %v free: %s", asked.Asks[0].Bond, asked.FreeStake, out.Detail)
		}
		if !guarded {
			return
		}
		terms := f.terms(build.LaneBatch)
		terms.Pool, terms.Budget = "burst", 3*terms.Budget
		f.submit(0, terms)
		had := f.balance(worker)
		f.tick(3_300) // the epoch waits for a second ask
		f.tick(30_000)
		if paid, owed := had-f.balance(worker), f.state().Owed(worker); paid != 5*credit || owed != 5*credit {
			t.Errorf("the worker has paid %v and owes %v, want 5 credits each", paid, owed)
		}
		f.cancelAll(decoys)
		f.same()
	})
}

// Under rules 7 a build waited for the cheapest worker of a batch pool for as long as a decoy kept that busy. If the
// worker lacked free stake instead, the build went to it in every epoch until it expired.
func TestOverdueBuildGoesToAFreeWorker(t *testing.T) {
	eachGuard(t, func(t *testing.T, rules build.Rules, guarded bool) {
		for _, busy := range []bool{true, false} {
			f := newFarm(t, farmOptions{lane: build.LaneBatch, workers: 8, replicas: 2, drop: 10_000 * credit, stake: 1_000 * credit, seed: 7, under: rules,
				rules: func(_ *build.Pool, p *build.Params) { p.LeaseMillis = 3_600_000 }})
			asks := map[int]askTerms{0: {credit, 5}, 1: {2 * credit, 5}}
			if busy {
				f.submit(1, f.terms(build.LaneBatch))
			} else { // the ask's bond leaves less than S free
				f.must(f.command(f.workers[0], build.TypeStake, &build.Stake{Amount: -969 * credit}))
			}
			terms := f.terms(build.LaneBatch)
			terms.DeadlineMillis = f.state().Now() + 60_400
			id := f.submit(0, terms)
			open := f.seal("pool", asks)
			f.tick(300)
			open()
			f.duties()
			open = f.seal("pool", asks)
			f.tick(30_000)
			f.tick(300)
			if f.market("pool").Epoch.State == build.EpochOpening {
				open()
			}
			f.duties()
			if a := f.build(id).Builder(); (a != nil && f.workerIndex(a.Worker) == 1) != guarded {
				t.Errorf("busy %v: the build is %v, its builder %+v", busy, f.build(id).State, a)
			}
			f.same()
		}
	})
}
