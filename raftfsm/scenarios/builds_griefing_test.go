package scenarios

import (
	"testing"

	. "gavel/raftfsm"
	"gavel/raftfsm/auction"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// Under rules 7 three of 13 operators could step back after a build was taken. Its stake then rose above
// what the others have, and it waited until it expired.
func TestSteppingBackDoesNotStopABuild(t *testing.T) {
	eachGuard(t, func(t *testing.T, rules build.Rules, guarded bool) {
		f := newFarm(t, farmOptions{lane: build.LaneSpot, workers: 13, replicas: 2, drop: 10_000 * credit, stake: 200 * credit, seed: 7, under: rules})
		terms := f.terms(build.LaneSpot)
		terms.ValueAtRisk = 400 * credit
		id := f.submit(0, terms)
		for w := 10; w < 13; w++ {
			f.draining(w, true)
		}
		f.duties()
		b := f.build(id)
		if (b.State == build.Bidding) != guarded {
			t.Fatalf("the build is %v", b.State)
		}
		if !guarded {
			return
		}
		twice, err := auction.Deterrent(9, 3, 2, 5, terms.Reserve, terms.ValueAtRisk, auction.PPM)
		check(t, err)
		if 2*b.Stake <= twice {
			t.Errorf("forging pays with a stake of %v: it gains as much as a stake of %v costs it", b.Stake, twice/2)
		}
		f.refused(build.CodeTooFew, f.command(f.requesters[0], build.TypeSubmit, &build.Submit{Terms: terms}))
		f.auctioned(id, prices(10)...)
		f.builderEnds(id, "right", build.StatusExited)
	})
}

// Under rules 7 a build of a metered pool that was cancelled at once counted as demand and cost nothing.
// Now it costs what its validators would have cost.
func TestCancelledDemandIsPaidFor(t *testing.T) {
	eachGuard(t, func(t *testing.T, rules build.Rules, guarded bool) {
		for rate, fees := range map[uint32]escrow.Credits{1_000_000: 2 * credit, 250_000: credit / 2} {
			f := newFarm(t, farmOptions{lane: build.LaneBatch, workers: 8, replicas: 2, drop: 10_000 * credit, stake: 2_000 * credit, seed: 7, under: rules,
				rules: func(p *build.Pool, _ *build.Params) { p.Batch.Metered = true }})
			had := f.balance(build.AccountID(f.requesters[0]))
			open := f.seal("pool", map[int]askTerms{0: {credit / 100, 5}})
			terms := f.terms(build.LaneBatch)
			terms.TimeoutMillis, terms.SamplePPM = 1_000, rate
			id := f.submit(0, terms)
			f.tick(300)
			open()
			f.duties()
			f.must(f.command(f.requesters[0], build.TypeCancel, &build.Cancel{Build: id}))
			f.tick(10_000)
			if want := map[bool]escrow.Credits{true: fees}[guarded]; f.build(id).State != build.Settled || f.left(0, had) != want {
				t.Errorf("rate %d: the build is %v and has cost %v, want %v", rate, f.build(id).State, f.left(0, had), want)
			}
			f.same()
		}
	})
}

// Under rules 7 a builder that nobody validated could keep the outputs back, and the build failed. Now
// validators deliver them, and the builder pays for that.
func TestKeptBackOutputsAreBuiltAgain(t *testing.T) {
	eachGuard(t, func(t *testing.T, rules build.Rules, guarded bool) {
		for lane, price := range map[build.Lane]escrow.Credits{build.LaneSpot: rareSpotPay, build.LaneBatch: credit / 4, build.LaneLottery: credit} {
			f, id, had := awardedUnder(t, rules, lane, 1_000)
			builder := f.build(id).Builder().Worker
			earned := f.balance(builder)
			f.run(id, honest)
			if b := f.build(id); b.State != build.Unsampled {
				t.Fatalf("%v: the build is %v", lane, b.State)
			}
			f.tick(f.genesis.Params.LeaseMillis)
			if !guarded {
				if b := f.build(id); b.Verdict != build.Failed {
					t.Errorf("%v: the verdict is %v", lane, b.Verdict)
				}
				continue
			}
			f.snapshotRestore(1)
			f.duties()
			f.run(id, honest)
			f.tick(f.genesis.Params.LeaseMillis) // the builder is asked once more
			f.deliver(id)
			f.tick(10_000)
			ordinary := price + map[build.Lane]escrow.Credits{build.LaneSpot: credit / 10, build.LaneLottery: ticketPrice}[lane]
			if b := f.build(id); b.State != build.Settled || b.Verdict != build.Agreed || f.left(0, had) != ordinary || f.balance(builder)-earned != price-3*credit {
				t.Errorf("%v: %v, %v; the requester pays %v, want %v; the builder gets %v", lane, b.State, b.Verdict, f.left(0, had), ordinary, f.balance(builder)-earned)
			}
			f.same()
		}
	})
}

// A builder that forges and keeps the forgery back is found out by the validators that this calls.
func TestKeptBackForgeryIsJudged(t *testing.T) {
	f, id, _ := awardedUnder(t, build.NewestRules, build.LaneSpot, 1_000)
	f.run(id, func(int, *build.Attempt) (string, build.Status) { return "forged", build.StatusExited })
	f.tick(f.genesis.Params.LeaseMillis)
	if got := f.builderEnds(id, "forged", build.StatusExited); got != -f.build(id).Stake {
		t.Errorf("the builder gets %v, want to lose its stake of %v", got, f.build(id).Stake)
	}
}

// Under rules 7 a validator that backed down from a wrong result paid half of the dispute, and the requester
// paid the rest. With a small stake the validator sits without one, and pays all the same.
func TestLoneWrongResultPaysForItsDispute(t *testing.T) {
	eachGuard(t, func(t *testing.T, rules build.Rules, guarded bool) {
		for _, stake := range []escrow.Credits{1_000 * credit, 30 * credit} {
			f := newFarm(t, farmOptions{lane: build.LaneSpot, workers: 8, replicas: 2, drop: 10_000 * credit, stake: stake, seed: 7, under: rules})
			had := f.balance(build.AccountID(f.requesters[0]))
			id := f.submit(0, f.terms(build.LaneSpot))
			f.auctioned(id, bids(8)...)
			f.run(id, func(w int, a *build.Attempt) (string, build.Status) {
				if a.Round == build.RoundFirst && a.Seat == 1 {
					return "wrong", build.StatusExited
				}
				return honest(w, a)
			})
			f.deliver(id)
			ordinary := secondPayUnder(rules) + 2*credit + credit/10
			if more, want := f.left(0, had)-ordinary, map[bool]escrow.Credits{false: 3 * credit}[guarded]; more != want {
				t.Errorf("stakes of %v: the dispute costs the requester %v, want %v", stake, more, want)
			}
			f.same()
		}
	})
}

// Under rules 7 a bidder could hold an auction up for 30 s at no cost.
func TestLateBidPaysForTheDelay(t *testing.T) {
	eachGuard(t, func(t *testing.T, rules build.Rules, guarded bool) {
		for millis, fine := range map[int64]escrow.Credits{2_000: 0, 2_001: credit, 7_001: 2 * credit, 29_999: 6 * credit} {
			f, _ := spotUnder(t, rules)
			id := f.submit(0, f.terms(build.LaneSpot))
			f.duties()
			a, bidder := f.build(id).Auction(), build.AccountID(f.workers[0])
			had := f.balance(bidder)
			f.must(f.command(f.workers[0], build.TypeBid, &build.PlaceBid{Build: id, Auction: a, Commitment: build.BidCommitment(f.state().Cluster(), a, bidder, credit, 0, ID{}, ID{})}))
			f.endBidding(id)
			f.duties()
			f.tick(millis)
			for range 2 { // sending it again costs nothing
				f.must(f.command(f.workers[0], build.TypeReveal, &build.Reveal{Build: id, Auction: a, Price: credit}))
			}
			if want := map[bool]escrow.Credits{true: fine}[guarded]; had-f.balance(bidder) != want {
				t.Errorf("a bid that is opened after %d ms costs %v, want %v", millis, had-f.balance(bidder), want)
			}
		}
	})
}

// Under rules 7 a leased worker could take its holder's build and give it up, until the build expired.
func TestLeasedWorkerGivesABuildUpOnlyOnce(t *testing.T) {
	eachGuard(t, func(t *testing.T, rules build.Rules, guarded bool) {
		f := leaseFarmUnder(t, rules, 6, 9)
		f.buyLease(0, 1, 2*credit)
		id := f.submit(0, f.terms(build.LaneLease))
		w, lease := f.startBuilder(id)
		f.must(f.command(f.workers[w], build.TypeAbandon, &build.LeaseRef{Build: id, Lease: lease}))
		f.draining(w, false)
		f.tick(f.genesis.Params.RetryMillis)
		f.duties()
		if b := f.build(id); (b.State == build.Bidding) != guarded {
			t.Fatalf("the build is %v", b.State)
		}
		if guarded {
			f.auctioned(id, prices(9)...)
		}
		f.builderEnds(id, "right", build.StatusExited)
	})
}

// If the validators cannot deliver either, the store is at fault, and the builder has earned its price.
func TestFullStoreCostsAnUnsampledBuilderNothing(t *testing.T) {
	f, id, _ := awardedUnder(t, build.NewestRules, build.LaneSpot, 1_000)
	for f.build(id).State != build.Settled {
		f.duties()
		f.run(id, honest)
		f.tick(f.genesis.Params.LeaseMillis)
	}
	if b := f.build(id); b.Verdict != build.Failed || !b.KeptBack || b.Payment != rareSpotPay {
		t.Errorf("the verdict is %v, and the builder is paid %v", b.Verdict, b.Payment)
	}
}

// Under rules 7 a leased worker saved its run by claiming a timeout, and kept its rent.
func TestLeasedBuilderPaysForAClaimedTimeout(t *testing.T) {
	eachGuard(t, func(t *testing.T, rules build.Rules, guarded bool) {
		f := leaseFarmUnder(t, rules, 6, 9)
		f.buyLease(0, 1, 2*credit)
		id := f.submit(0, f.terms(build.LaneLease))
		if got, want := f.builderEnds(id, "", build.StatusTimeout), map[bool]escrow.Credits{true: -credit}[guarded]; got != want {
			t.Errorf("the builder gets %v, want %v", got, want)
		}
	})
}
