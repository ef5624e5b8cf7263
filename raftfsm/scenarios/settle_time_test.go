package scenarios

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	. "gavel/raftfsm"
	"gavel/raftfsm/auction"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// auctionFee is the auctioneer's fee of the default parameters.
const auctionFee = credit / 10

// timedSpot is a spot pool under the newest rules. With six workers a loser can expect 2/5 of a run, so a second price of
// 10,000 gives the builder a rate of 14,000.
func timedSpot(t *testing.T, workers int) *farm {
	return newFarm(t, farmOptions{lane: build.LaneSpot, workers: workers, replicas: 2, drop: 10_000 * credit, stake: 1_000 * credit, seed: 7})
}

// priceAt returns the bid for a build at a rate.
func (f *farm) priceAt(id ID, rate escrow.Credits) escrow.Credits {
	b := f.build(id)
	return f.state().PoolOf(b).Rate.Cost(rate, b.Terms.Size, b.Terms.Size.Millis)
}

// awardedAt submits terms, and takes the build to its award. Worker i bids at rates[i].
func (f *farm) awardedAt(terms build.Terms, rates ...escrow.Credits) ID {
	f.t.Helper()
	id := f.submit(0, terms)
	var prices []escrow.Credits
	for _, rate := range rates {
		prices = append(prices, f.priceAt(id, rate))
	}
	f.auctioned(id, prices...)
	return id
}

// offering returns terms with another maximum price, and the least budget for it.
func (f *farm) offering(t build.Terms, price escrow.Credits) build.Terms {
	t.Reserve, t.Value = price, auction.Constant(price)
	t.Budget = f.leastSpotBudget(&t)
	return t
}

// wantPay checks the whole bill of a build with two validators and no dispute.
func wantPay(t *testing.T, b *build.Build, builder, validator escrow.Credits) {
	t.Helper()
	if b.State != build.Settled || seatPay(b, 0) != builder || seatPay(b, 1) != validator || seatPay(b, 2) != validator {
		t.Errorf("the build is %v and paid %v, %v and %v, want %v and twice %v", b.State, seatPay(b, 0), seatPay(b, 1), seatPay(b, 2), builder, validator)
	}
	if cost, want := -gained(b, b.Requester), builder+2*validator+auctionFee; cost != want {
		t.Errorf("the build cost %v, want %v", cost, want)
	}
}

// A build of one second cost 2.1 credits, of which the builder got 0.01.
func TestSpotPoolPaysEveryRunForItsTime(t *testing.T) {
	for name, c := range map[string]struct{ declared, took, paid int64 }{
		"a second":                    {1_000, 1_000, 1_000},
		"declared ten times too long": {100_000, 10_000, 10_000},
		"a tenth declared":            {980, 9_800, 9_800},
		"a tenth declared, stopped":   {6_000, 60_000, 24_000},
	} {
		t.Run(name, func(t *testing.T) {
			f := timedSpot(t, 6)
			run := timedRun{millis: c.took}
			if c.paid < c.took {
				run.status = build.StatusTimeout
			}
			b := f.runTimed(f.awardedAt(f.sized(c.declared), 5_000, 10_000), c.paid, func(*build.Attempt) timedRun { return run })
			wantPay(t, b, 14*escrow.Credits(c.paid+20), 20*escrow.Credits(c.paid+20))
			if got := b.Stopped(f.state().PoolOf(b)); got != (c.paid < c.took) {
				t.Errorf("the pool has stopped the build: %t", got)
			}
			f.same()
		})
	}
}

// A bid for 1 ms is rounded down to whole micro-credits. That must not push the builder's rate below the rival's.
func TestShortestDeclarationRoundsForTheBuilder(t *testing.T) {
	f := timedSpot(t, 6)
	id := f.awardedAt(f.sized(1), 5_000, 10_040) // both 10,000 and 10,047 cost 210 for 21 ms
	if pay := f.build(id).BuilderPay(f.state().PoolOf(f.build(id))); pay != (build.BuilderPay{SecondPrice: 10_047, Forgone: 3_982}) {
		t.Errorf("the builder's pay is %+v", pay)
	}
	wantPay(t, f.runTimed(id, 9_980, takes(9_980)), 140_290, 200_000)
}

func TestBuilderEarnsAtMostTheValidatorsRate(t *testing.T) {
	for name, rates := range map[string][]escrow.Credits{"a lone bid": {5_000}, "a dear rival": {5_000, 90_000}, "dear bids": {80_000, 90_000}} {
		t.Run(name, func(t *testing.T) {
			f := timedSpot(t, 6)
			id := f.awardedAt(f.offering(f.sized(1_000), 10*credit), rates...)
			wantPay(t, f.runTimed(id, 1_980, takes(1_980)), 40_000, 40_000)
		})
	}
}

// The second price is 10,000 and the validators' rate 20,000. So the builder's rate is 10,000 + min(1, q) · 10,000.
func TestBuilderIsPaidForForgoneValidations(t *testing.T) {
	for name, c := range map[string]struct {
		workers, operators int
		validators, sample uint32
		vary               build.Dimensions
		want               escrow.Credits
	}{
		"two of ten":            {11, 0, 2, 1_000_000, 0, 12_000},
		"rounded up":            {8, 0, 2, 1_000_000, 0, 12_858},
		"operators count once":  {14, 11, 2, 1_000_000, 0, 12_000},
		"half are sampled":      {11, 0, 2, 500_000, 0, 11_000},
		"none is sampled":       {11, 0, 2, 0, 0, 10_000},
		"varied runs":           {11, 0, 2, 1_000_000, build.VaryHostname, 14_000},
		"more runs than losers": {8, 0, 4, 1_000_000, build.VaryHostname, 20_000},
	} {
		for _, lane := range []build.Lane{build.LaneSpot, build.LaneRate} {
			t.Run(fmt.Sprint(name, " ", lane), func(t *testing.T) {
				o := farmOptions{lane: lane, workers: c.workers, operators: c.operators, replicas: 1, drop: 10_000 * credit, stake: 1_000 * credit}
				checked := func(t *build.Terms) { t.Validators, t.SamplePPM, t.Vary = c.validators, c.sample, c.vary }
				var f *farm
				var id ID
				if lane == build.LaneRate {
					f = rateFarm(t, o, append([]escrow.Credits{5_000}, slices.Repeat([]escrow.Credits{10_000}, c.workers-1)...)...)
					id = f.submit(0, f.sized(980, checked))
				} else {
					f = newFarm(t, o)
					id = f.awardedAt(f.sized(980, checked), 5_000, 10_000)
				}
				if b := f.runTimed(id, 980, takes(980)); b.State != build.Settled || b.Payment != c.want {
					t.Errorf("the build is %v, and a second earns %d, want %d", b.State, b.Payment, c.want)
				}
			})
		}
	}
}

func TestMaximumPriceShortensTheRunsAndIsNeverPassed(t *testing.T) {
	f := timedSpot(t, 6)
	low := f.offering(f.sized(10_000), 200_399)
	f.refusedFor("the pay for a run of the declared size", f.command(f.requesters[0], build.TypeSubmit, &build.Submit{Terms: low}))
	terms := f.offering(f.sized(10_000), 300_419) // 15,001 ms would cost 300,420
	if want := 300_419 + 2*300_400 + auctionFee; terms.Budget != want {
		t.Errorf("the least budget is %v, want %v", terms.Budget, want)
	}
	id := f.awardedAt(terms, 5_000)
	if l := f.state().Assignments(build.AccountID(f.workers[0])).Leases[0]; l.LimitMillis != 15_000 {
		t.Errorf("the builder may run for %d ms", l.LimitMillis)
	}
	b := f.runTimed(id, 40_000, func(*build.Attempt) timedRun { return timedRun{millis: 40_000, status: build.StatusTimeout} })
	wantPay(t, b, 300_400, 300_400)
	if !b.Stopped(f.state().PoolOf(b)) {
		t.Error("the build does not count as stopped")
	}
}

// Every run lasts until its limit, and so earns 800,400 at the validators' rate. The budget has three such runs.
func TestDisputeSharesWhatTheFirstRoundLeaves(t *testing.T) {
	const run = 800_400
	play := func(content func(a *build.Attempt) string) (b *build.Build, dispute []escrow.Credits) {
		f := timedSpot(t, 8)
		b = f.runTimed(f.awardedAt(f.sized(10_000), 5_000, 10_000), 40_000, func(a *build.Attempt) timedRun {
			return timedRun{millis: 40_000, content: content(a)}
		})
		for _, a := range b.Attempts {
			if purpose := [...]string{"", "recheck", "panel"}[a.Round]; purpose != "" && a.Worker != b.Builder().Worker {
				dispute = append(dispute, earnedAs(b, a.Worker, purpose))
			} else if a.Round == build.RoundFirst && a.Seat > 0 && earnedAs(b, a.Worker, "validator") != run {
				t.Errorf("a validator earns %v", earnedAs(b, a.Worker, "validator"))
			}
		}
		f.same()
		return b, dispute
	}

	// Nobody is fined. The builder gets its bid of 200,100, and eight runs share 600,300.
	b, dispute := play(func(a *build.Attempt) string {
		return fmt.Sprint(a.Round == build.RoundPanel, max(a.Seat, 2*uint32(a.Round/build.RoundPanel)))
	})
	if b.Verdict != build.EnvironmentDependent || b.Payment != 200_100 || fmt.Sprint(dispute) != "["+strings.Repeat("0.075037 ", 6)+"0.075037]" || b.Cost() != b.Terms.Budget-4 {
		t.Errorf("%v: the builder earns %v, the dispute's runs %v, and the build costs %v of %v", b.Verdict, b.Payment, dispute, b.Cost(), b.Terms.Budget)
	}

	// The forger's stake of 2.2 runs pays both rechecks, and 160,080 of the first panel seat. The panel shares the builder's 800,400.
	b, dispute = play(func(a *build.Attempt) string {
		if a.Round != build.RoundPanel && a.Seat == 0 {
			return "forged"
		}
		return "right"
	})
	if want := []escrow.Credits{run, run, 160_080 + 133_400, 166_750, 166_750, 166_750, 166_750}; fmt.Sprint(dispute) != fmt.Sprint(want) || b.Cost() != b.Terms.Budget {
		t.Errorf("%v: the dispute's runs earn %v, want %v; the build costs %v of %v", b.Verdict, dispute, want, b.Cost(), b.Terms.Budget)
	}
}

// A run of one second earns at most 20,400, and the build's stake is 2.2 times its maximum price of 200,400.
func TestCheatingInABuildOfOneSecondIsALoss(t *testing.T) {
	for name, c := range map[string]struct {
		seat         uint32
		first, again timedRun
		want         escrow.Credits
	}{
		"a builder forges":               {0, timedRun{content: "forged"}, timedRun{content: "forged"}, 440_880},
		"a builder forges, and retracts": {0, timedRun{content: "forged"}, timedRun{}, 8 * 20_400},
		"a builder feigns a failure":     {0, timedRun{status: build.StatusMissingOutput, content: "none"}, timedRun{}, 8 * 20_400},
		"a builder feigns a timeout":     {0, timedRun{status: build.StatusTimeout}, timedRun{}, 20_400},
		"a validator forges":             {1, timedRun{content: "forged"}, timedRun{}, 8 * 20_400},
		"a validator feigns a timeout":   {1, timedRun{status: build.StatusTimeout}, timedRun{}, 20_400},
	} {
		f := timedSpot(t, 8)
		b := f.runTimed(f.awardedAt(f.sized(1_000), 5_000, 10_000), 1_000, func(a *build.Attempt) (run timedRun) {
			if a.Seat == c.seat && a.Round != build.RoundPanel {
				run = [...]timedRun{c.first, c.again}[a.Round]
			}
			run.millis = 1_000
			return run
		})
		if lost := 10_000*credit - f.balance(b.Attempts[c.seat].Worker); b.State != build.Settled || lost != c.want {
			t.Errorf("%s: the build is %v, and the worker loses %v, want %v", name, b.State, lost, c.want)
		}
		f.same()
	}
}

// The stake of a short build is far below the flat fine for a bid. The rest is a debt, up to the worker's own limit.
func TestLateBidForOneSecondCostsTheFlatFine(t *testing.T) {
	for name, c := range map[string]struct {
		opensAfter  int64
		limit, want escrow.Credits
	}{
		"in time":             {2_000, 0, 0},
		"late":                {3_000, 0, credit},
		"never":               {0, 0, 6 * credit},
		"never, with a limit": {0, 2 * credit, 2 * credit},
	} {
		f := timedSpot(t, 8)
		f.must(f.command(f.workers[2], build.TypeLimit, &build.Limit{Most: c.limit}))
		id := f.submit(0, f.sized(1_000))
		f.duties()
		slow := f.sealBid(id, 2, 20_000, 0)
		f.openBids(id, f.sealBid(id, 0, 5_000, 0), f.sealBid(id, 1, 10_000, 0))
		if c.opensAfter > 0 {
			f.tick(c.opensAfter)
			f.must(slow)
		} else {
			f.tick(30_000)
		}
		if lost := 10_000*credit - f.balance(slow.Sender); lost != c.want {
			t.Errorf("%s: the bidder loses %v, want %v", name, lost, c.want)
		}
		if b := f.runTimed(id, 1_000, takes(1_000)); b.Verdict != build.Agreed {
			t.Errorf("%s: the build is %v", name, b.Verdict)
		}
		f.same()
	}
}

// The fine is the pay of two runs at the validators' rate, which is known only at the settlement. The stake is held until then.
func TestSilentBuilderIsReplacedAndFinedAtTheSettlement(t *testing.T) {
	for name, rates := range map[string][]escrow.Credits{"by the next bid": {5_000, 10_000, 15_000}, "in the next auction": {5_000}} {
		t.Run(name, func(t *testing.T) {
			f := timedSpot(t, 11)
			id := f.awardedAt(f.sized(60_000), rates...)
			silent, stake := f.workers[0], f.build(id).Stake
			f.tick(f.genesis.Params.LeaseMillis)
			f.snapshotRestore(1)
			if held := f.account(silent).Held; held != stake {
				t.Errorf("%v of the silent builder's stake are held, want %v", held, stake)
			}
			want := escrow.Credits(12_000) // the first second price counts, and the successor has bid it
			if len(rates) == 1 {
				f.wantState(id, build.Queued)
				f.tick(1_000)
				f.auctioned(id, 0, f.priceAt(id, 7_000), f.priceAt(id, 11_000))
				want = 13_000 // 11,000 + 2/9 · 9,000, because the silent worker is absent
			}
			b := f.runTimed(id, 980, takes(980))
			if a := f.account(silent); b.Payment != want || f.builderOf(id) != 1 || gained(b, b.Attempts[0].Worker) != -40_000 || a.Held != 0 {
				t.Errorf("worker %d earns %d, want %d; the silent one gains %v, and %v are held", f.builderOf(id), b.Payment, want, gained(b, b.Attempts[0].Worker), a.Held)
			}
			f.same()
		})
	}
}

// The value is 10 until 5 s, 6 until 20 s and then 0, and the terms declare 6 s. Worker 0 bids at 5,000. Worker 1 bids at
// 10,000 without a promise, so its score is 6 less its price.
func TestScoreAuctionPaysSpeedFlat(t *testing.T) {
	for name, c := range map[string]struct {
		finish, took int64
		want         escrow.Credits
	}{
		"an estimate, early":     {1_000, 980, 14_000},
		"an estimate, very late": {1_000, 21_980, 22 * 14_000},
		"a promise, kept":        {-2_000, 980, 14_000 + 4*credit},
		"a promise, late":        {-2_000, 5_980, 6 * 14_000},
		"a promise, very late":   {-2_000, 21_980, 22 * 8_000}, // the price is 0, and 2/5 of the validators' rate remain
	} {
		f := timedSpot(t, 6)
		terms := f.offering(f.sized(6_000), 10*credit)
		terms.Value.Steps = append(terms.Value.Steps, auction.Step{StartMillis: 5_000, Value: 6 * credit}, auction.Step{StartMillis: 20_000})
		id := f.submit(0, terms)
		f.duties()
		f.openBids(id, f.sealBid(id, 0, f.priceAt(id, 5_000), c.finish), f.sealBid(id, 1, f.priceAt(id, 10_000), 10_000))
		if b := f.runTimed(id, c.took, takes(c.took)); f.builderOf(id) != 0 || b.Payment != c.want {
			t.Errorf("%s: worker %d is paid %v, want worker 0 and %v", name, f.builderOf(id), b.Payment, c.want)
		}
	}
}

func TestBuildsKeepTheirBillsAtTheSwitchToPayByTime(t *testing.T) {
	f := spotAlone(t, build.RulesPaid)
	log := f.certify()
	declared := func() build.Terms {
		terms := f.terms(build.LaneSpot)
		terms.Size = build.Size{Millis: 980, CPUMillis: 1_000}
		return terms
	}
	running := f.submit(0, declared())
	f.auctioned(running, 2*credit, 3*credit)
	queued := []ID{f.submit(0, declared()), f.submit(0, f.terms(build.LaneSpot))}
	sizeless := f.terms(build.LaneSpot)
	f.must(f.rulesCommand(build.RulesTimed, 3))
	f.snapshotRestore(1)
	f.refusedFor("must declare the build's size", f.command(f.requesters[0], build.TypeSubmit, &build.Submit{Terms: sizeless}))

	wantPay(t, f.runTimed(running, 980, takes(980)), 3*credit, credit)
	for _, id := range queued {
		for f.duties(); f.build(id).State != build.Bidding || f.build(id).BiddingDone; f.duties() {
			f.tick(250)
		}
		f.auctioned(id, 2*credit, 3*credit)
		wantPay(t, f.runTimed(id, 980, takes(980)), 3*credit, credit)
	}
	later := f.awardedAt(f.sized(980), 5_000, 13_000)
	wantPay(t, f.runTimed(later, 980, takes(980)), 15_000, 20_000)
	f.duties()
	f.same()

	f.judgeFinds(log, running, map[string]func(*build.Transcript){"Pool.Rate": func(t *build.Transcript) { t.Pool.Rate = build.DefaultRateRules() }})
	for _, change := range []func(*build.Transcript){
		func(t *build.Transcript) { t.Pool.Rate = build.RateRules{} },
		func(t *build.Transcript) { t.Pool.Rate.ValidatorRate++ },
		func(t *build.Transcript) { t.Pool.Rate.EpochMillis++ },
		func(t *build.Transcript) { t.Pool.Rate.Multiple++ },
		func(t *build.Transcript) { t.Build.Prices = build.Prices{Set: true, SpotRate: 30_000} },
	} {
		f.judgeFinds(log, later, map[string]func(*build.Transcript){"Pool.Rate": change})
	}
}

func TestChallengeIsPaidAndStoppedLikeItsBuild(t *testing.T) {
	for name, c := range map[string]struct {
		rules        build.Rules
		limit        int64
		escrow, paid escrow.Credits // for each of the five seats
	}{
		"an old build":      {build.RulesPaid, 600_000, credit, credit},
		"a shortened build": {build.RulesTimed, 15_000, 300_400, 240_000},
	} {
		f := spotAlone(t, c.rules)
		log := f.certify()
		terms := f.terms(build.LaneSpot)
		terms.Size = build.Size{Millis: 10_000, CPUMillis: 1_000}
		id := f.submit(0, f.offering(terms, 300_400))
		f.auctioned(id, 50_000, 100_000)
		f.runTimed(id, 11_980, takes(11_980))
		f.duties()
		f.must(f.rulesCommand(build.RulesTimed, 3))

		challenge := f.must(f.command(f.requesters[1], build.TypeChallenge, log.challengeOf(log.find(id))))
		f.duties()
		if l := f.state().Assignments(f.build(challenge).Attempts[0].Worker).Leases[0]; l.LimitMillis != c.limit {
			t.Errorf("%s: the panel may run for %d ms, want %d", name, l.LimitMillis, c.limit)
		}
		b, bond := f.runTimed(challenge, 11_980, takes(11_980)), f.genesis.Params.ChallengeBond
		if b.Verdict != build.Upheld || b.Terms.Budget != bond+5*c.escrow || b.Cost() != bond+5*c.paid {
			t.Errorf("%s: the challenge is %v, and costs %v of %v", name, b.Verdict, b.Cost(), b.Terms.Budget)
		}
		f.same()
	}
}
