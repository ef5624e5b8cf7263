package scenarios

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"gavel/internal/testkit/longtest"
	. "gavel/raftfsm"
	"gavel/raftfsm/auction"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// maxTimesBill is how many times the requester's bill an honest worker can lose in a validated build, unless it is
// slashed: eight fees for a dispute, against two validators that may be paid for a quarter of the time.
const maxTimesBill = 16

// A guess of one minute cost 4.8 credits in fines on a job that paid 0.002, and a high maximum price or value at risk
// raised fines for free. Here honest workers of speeds 1 to 4 stall and run flaky tests, under any declaration.
func TestNoDeclarationRaisesAFineForFree(t *testing.T) {
	for _, lane := range []build.Lane{build.LaneSpot, build.LaneRate} {
		if worst := worstLoss(t, lane, build.NewestRules, longtest.Runs(2_000, 60)); worst > maxTimesBill || worst < 1 {
			t.Errorf("%v: a worker lost %d times the bill, want 1 to %d", lane, worst, maxTimesBill)
		}
		if worst := worstLoss(t, lane, build.RulesAssured, 30); worst <= maxTimesBill {
			t.Errorf("%v: a worker lost only %d times the bill under rules 9, so these builds show nothing", lane, worst)
		}
	}
}

// worstLoss plays builds, and returns the largest loss of a worker as a multiple of the bill, rounded up.
func worstLoss(t *testing.T, lane build.Lane, rules build.Rules, builds int) (worst escrow.Credits) {
	const workers = 10
	rng := rand.New(rand.NewPCG(longtest.Seed(t), uint64(lane)))
	o := farmOptions{lane: lane, workers: workers, replicas: 1, drop: 1 << 50, stake: 1 << 49, under: rules}
	var f *farm
	if lane == build.LaneRate {
		f = rateFarm(t, o, risingRates(workers)...)
	} else {
		f = newFarm(t, o)
	}
	for range builds {
		var before [workers]escrow.Credits
		for w, k := range f.workers {
			f.must(f.command(k, build.TypeUpdate, &build.Update{Platforms: []string{"host"}})) // it is back after a stall
			before[w] = f.balance(build.AccountID(k))
		}
		terms := f.terms(build.LaneSpot)
		if lane == build.LaneRate || rules.Has(build.RuleSpotPaysByTime) {
			terms = f.sized(1<<rng.IntN(20), func(t *build.Terms) { t.Size.CPUMillis <<= rng.IntN(4) })
		}
		pool, _ := f.state().Pool(terms.Pool)
		terms.Reserve <<= rng.IntN(12)
		terms.ValueAtRisk = escrow.Credits(rng.IntN(2)) * credit << rng.IntN(16)
		terms.Value, terms.Budget = auction.Constant(terms.Reserve), pool.LeastBudget(&f.genesis.Params, &terms)
		terms.Budget = max(terms.Budget, escrow.Credits(rng.IntN(2))*terms.RiskBudget())
		id := f.submit(0, terms)
		var flat [workers]escrow.Credits // the fine for an unopened bid, which no declaration changes
		if lane == build.LaneSpot {
			f.duties()
			price := 2 * credit
			if pool.PaysByTime() {
				price = pool.Rate.Cost(validatorRate/2, terms.Size, terms.Size.Millis)
			}
			opens := []build.Command{f.sealBid(id, 0, price/2, 0), f.sealBid(id, 1, price, 0)}
			if rng.IntN(4) == 0 {
				f.sealBid(id, 2, credit, 0) // it stalls for 40 s
				if rules.Has(build.RuleSpotPaysByTime) {
					flat[2] = 6 * credit
				}
			}
			f.openBids(id, opens...)
			if f.build(id).State == build.Revealing {
				f.tick(30_000)
			}
		}
		millis, stalls, flaky := int64(1)<<rng.IntN(10), uint32(rng.IntN(8)), rng.IntN(2) == 0
		b := f.runTimed(id, 4*millis, func(a *build.Attempt) timedRun {
			run := timedRun{millis: millis * int64(1+f.workerIndex(a.Worker)%4), silent: stalls == 0}
			stalls--
			if flaky && rng.IntN(4) == 0 {
				run.content = "failed"
			}
			return run
		})
		bill := -gained(b, b.Requester)
		if b.State != build.Settled || bill <= 0 && rules == build.NewestRules {
			t.Fatalf("%v: the build is %v, and cost %v", lane, b.State, bill)
		}
		for w, k := range f.workers {
			slashed := func(a build.Attempt) bool { return a.Slashed && a.Worker == build.AccountID(k) }
			lost := before[w] - flat[w] - f.balance(build.AccountID(k))
			if !slices.ContainsFunc(b.Attempts, slashed) {
				worst = max(worst, (lost+max(1, bill)-1)/max(1, bill))
			}
		}
	}
	f.same()
	return worst
}

// The fine for a lapse waits for the paid time. The worker's stake is held meanwhile, also while the build is queued.
func TestLapseCostsTwiceThePay(t *testing.T) {
	for name, c := range map[string]struct {
		declared int64
		seat     uint32
		sample   uint32
		want     escrow.Credits // the runs take 1 s, and the successor's rate is 9,000
	}{
		"a validator":             {60_000, 1, 1_000_000, 2 * 20 * 1_020},
		"a builder":               {60_000, 0, 1_000_000, 20 * 1_020}, // twice its own rate is less
		"a run that is underpaid": {1, 0, 1_000, 20 * 1_020},
	} {
		f := rateFarm(t, farmOptions{}, 7_000, 8_000, 9_000, 10_000, 11_000, 12_000, 13_000, 14_000)
		var silent ID
		b := f.runTimed(f.submit(0, f.sized(c.declared, func(t *build.Terms) { t.SamplePPM = c.sample })), 1_000, func(a *build.Attempt) timedRun {
			if silent == (ID{}) && a.Seat == c.seat {
				silent = a.Worker
				return timedRun{silent: true}
			}
			f.snapshotRestore(1)
			return timedRun{millis: 1_000}
		})
		if a, _ := f.state().Ledger().Account(silent); gained(b, silent) != -c.want || a.Held != 0 {
			t.Errorf("%s: the worker got %v and %v are held, want a fine of %v", name, gained(b, silent), a.Held, c.want)
		}
		f.same()
	}
}

// If nobody reports a time, a lapse costs by the farm time that the requester pays for.
func TestLapseInACancelledBuild(t *testing.T) {
	for awarded, want := range map[bool]escrow.Credits{true: 2 * 9 * 3_020, false: 0} {
		f := rateFarm(t, farmOptions{}, 7_000, 8_000, 9_000, 10_000, 11_000, 12_000, 13_000)
		id := f.submit(0, f.sized(60_000))
		tell := func(w int, what build.Type) {
			f.must(f.command(f.workers[w], what, &build.LeaseRef{Build: id, Lease: f.build(id).Builder().Lease(id)}))
		}
		tell(0, build.TypeAbandon)
		if awarded {
			tell(1, build.TypeStart)
			f.tick(3_000)
		} else {
			tell(1, build.TypeAbandon) // too few workers are left
		}
		f.must(f.command(f.requesters[0], build.TypeCancel, &build.Cancel{Build: id}))
		if b := f.build(id); gained(b, b.Attempts[0].Worker) != -want || (gained(b, b.Requester) < 0) != awarded {
			t.Errorf("with a successor (%v) the transfers are %+v, want a fine of %v", awarded, b.Transfers, want)
		}
		f.same()
	}
}

// A builder that backs down pays the whole deterrent if the budget covers the value at risk, and the requester
// pays an eighth of what that value adds. A smaller budget buys a smaller fine.
func TestRequesterPaysForItsValueAtRisk(t *testing.T) {
	for _, covered := range []bool{true, false} {
		f := newFarm(t, farmOptions{lane: build.LaneSpot, workers: 13, replicas: 1, drop: 100_000 * credit, stake: 10_000 * credit})
		terms := f.terms(build.LaneSpot)
		terms.ValueAtRisk = 4_000 * credit
		const pay = 500_000 // 0.4 + 2/12 · (1 − 0.4)
		plain, _ := auction.Deterrent(12, 3, 2, 5, pay, 0, 1_000_000)
		fine, bill := plain+8*terms.Budget, terms.Budget
		if covered {
			terms.Budget = terms.RiskBudget()
			fine, _ = auction.Deterrent(12, 3, 2, 5, pay, terms.ValueAtRisk, 1_000_000)
			bill = (fine - plain) / 8
		}
		id := f.submit(0, terms)
		f.auctioned(id, 3e5, 4e5)
		b := f.runTimed(id, 50, func(a *build.Attempt) timedRun {
			if a.Round == build.RoundFirst && a.Seat == 0 {
				return timedRun{content: "forged"}
			}
			return timedRun{}
		})
		if lost, paid := -gained(b, b.Builder().Worker), -gained(b, b.Requester); lost != fine || paid != bill {
			t.Errorf("with a budget of %v the builder lost %v and the requester paid %v, want %v and %v", terms.Budget, lost, paid, fine, bill)
		}
	}
}

func TestRefusalNamesTheValueAtRisk(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneSpot, workers: 13, replicas: 1, drop: 1_000 * credit, stake: 1_000 * credit})
	for risk, code := range map[escrow.Credits]build.Code{5_000 * credit: build.CodeFunds, 9_999_999 * credit: build.CodeTooFew} {
		terms := f.terms(build.LaneSpot)
		terms.ValueAtRisk = risk
		terms.Budget = terms.RiskBudget()
		if said := f.refused(code, f.command(f.requesters[0], build.TypeSubmit, &build.Submit{Terms: terms})); !strings.Contains(said, "--value-at-risk") {
			t.Errorf("%v at risk: %s", risk, said)
		}
	}
}

// With --worth-per-minute a builder with default settings paid 8.41, and the requester gained 6.31 with a verified
// build. The value is 10 until 5 s, 6 until 20 s and then 0, and the terms declare 6 s.
// TestScoreAuctionPaysSpeedFlat has the amounts of a pool that pays by time.
func TestOnlyAPromiseIsPaidByItsFinish(t *testing.T) {
	for name, c := range map[string]struct {
		rules        build.Rules
		finish, took int64 // of worker 0, which asks 3. Worker 1 asks 4, with an estimate of 10 s
		want         escrow.Credits
	}{
		"an estimate, early":     {build.RulesPaid, 1_000, 1_000, 4 * credit},
		"an estimate, very late": {build.RulesPaid, 1_000, 30_000, 4 * credit},
		"a late estimate":        {build.RulesPaid, 90_000, 1_000, 4 * credit},
		"a promise, kept":        {build.RulesPaid, -2_000, 1_000, 8 * credit},
		"a promise, late":        {build.RulesPaid, -2_000, 6_000, 4 * credit},
		"a promise, very late":   {build.RulesPaid, -2_000, 30_000, 0},
		"rules 9, very late":     {build.RulesAssured, 2_000, 30_000, -2 * credit},
	} {
		f := newFarm(t, farmOptions{lane: build.LaneSpot, workers: 8, replicas: 1, drop: 1_000 * credit, stake: 100 * credit, under: c.rules})
		terms := f.terms(build.LaneSpot)
		terms.Size = build.Size{Millis: 6_000, CPUMillis: 1_000}
		terms.Value.Steps = append(terms.Value.Steps, auction.Step{StartMillis: 5_000, Value: 6 * credit}, auction.Step{StartMillis: 20_000})
		id := f.submit(0, terms)
		f.duties()
		f.openBids(id, f.sealBid(id, 0, 3*credit, c.finish), f.sealBid(id, 1, 4*credit, 10_000))
		if b := f.runTimed(id, c.took, takes(c.took)); f.builderOf(id) != 0 || b.Payment != c.want {
			t.Errorf("%s: worker %d is paid %v, want worker 0 and %v", name, f.builderOf(id), b.Payment, c.want)
		}
	}
}

// A validator fails a flaky test. It pays the whole dispute only if no other worker ever fails it.
func TestOddResultThatAnotherHadCostsLess(t *testing.T) {
	for again, fees := range map[bool]escrow.Credits{false: 8, true: 2} {
		f := rateFarm(t, farmOptions{workers: 10}, risingRates(10)...)
		b := f.runTimed(f.submit(0, f.sized(1_000)), 1_000, func(a *build.Attempt) timedRun {
			if a.Round == build.RoundFirst && a.Seat == 1 || again && a.Round == build.RoundRecheck && a.Worker == build.AccountID(f.workers[0]) {
				return timedRun{millis: 1_000, content: "failed"}
			}
			return timedRun{millis: 1_000}
		})
		if got := gained(b, b.Attempts[1].Worker); b.Verdict != build.Judged || got != -fees*20*1_020 {
			t.Errorf("the builder's recheck fails too (%v): %v, and the validator got %v, want a fine of %d fees", again, b.Verdict, got, fees)
		}
		f.same()
	}
}
