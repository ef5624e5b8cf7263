package scenarios

import (
	"cmp"
	"fmt"
	"slices"
	"testing"

	. "gavel/raftfsm"
	"gavel/raftfsm/auction"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// validatorRate is that of the default rules.
const validatorRate = 20_000

// rateFarm has a rate pool whose workers ask these rates.
func rateFarm(t *testing.T, o farmOptions, rates ...escrow.Credits) *farm {
	o.lane, o.workers, o.replicas = build.LaneRate, cmp.Or(o.workers, len(rates)), cmp.Or(o.replicas, 2)
	o.drop, o.stake = cmp.Or(o.drop, 100_000*credit), cmp.Or(o.stake, 20_000*credit)
	f := newFarm(t, o)
	asks := map[int]askTerms{}
	for w, rate := range rates {
		asks[w] = askTerms{rate, 1}
	}
	f.standRates(asks)
	return f
}

// risingRates are 1,000, 2,000 and so on.
func risingRates(n int) (rates []escrow.Credits) {
	for i := range n {
		rates = append(rates, 1_000*escrow.Credits(i+1))
	}
	return rates
}

// standRates runs an epoch with these asks.
func (f *farm) standRates(asks map[int]askTerms) {
	f.t.Helper()
	open := f.seal("pool", asks)
	f.tick(max(1, f.market("pool").Epoch.Deadline-f.state().Now()))
	open()
}

// sized are the terms of a build of one core.
func (f *farm) sized(millis int64, changes ...func(*build.Terms)) build.Terms {
	t := f.terms(build.LaneRate)
	t.Size = build.Size{Millis: millis, CPUMillis: 1_000}
	for _, change := range changes {
		change(&t)
	}
	pool, _ := f.state().Pool(t.Pool)
	t.Reserve = pool.Rate.Most(&t)
	t.Value, t.Budget = auction.Constant(t.Reserve), pool.LeastBudget(&f.genesis.Params, &t)
	return t
}

// timedRun is what a worker does with an assignment.
type timedRun struct {
	millis  int64 // that it reports
	status  build.Status
	content string
	silent  bool
}

// takes is a right run of this length, whoever makes it.
func takes(millis int64) func(*build.Attempt) timedRun {
	return func(*build.Attempt) timedRun { return timedRun{millis: millis} }
}

// runTimed plays a build until it settles or waits for a worker. Each round takes farmMillis.
func (f *farm) runTimed(id ID, farmMillis int64, of func(a *build.Attempt) timedRun) *build.Build {
	f.t.Helper()
	for {
		f.duties()
		b := f.build(id)
		active := slices.DeleteFunc(slices.Clone(b.Attempts), func(a build.Attempt) bool { return !a.Active() })
		switch {
		case len(b.OpenNow()) > 0:
			f.open()
		case b.State.Delivering():
			f.deliver(id)
		case len(active) > 0:
			f.runRound(id, active, farmMillis, of)
		case b.State == build.Panel:
			f.tick(b.Deadline - f.state().Now())
		default:
			return b
		}
	}
}

func (f *farm) runRound(id ID, active []build.Attempt, farmMillis int64, of func(a *build.Attempt) timedRun) {
	f.t.Helper()
	tell := func(t build.Type, a *build.Attempt) {
		f.must(f.command(f.workers[f.workerIndex(a.Worker)], t, &build.LeaseRef{Build: id, Lease: a.Lease(id)}))
	}
	for left, t := farmMillis, build.TypeStart; left > 0 || t == build.TypeStart; left, t = left-4_000, build.TypeHeartbeat {
		for i := range active {
			tell(t, &active[i])
		}
		f.tick(min(left, 4_000))
	}
	for i := range active {
		a := &active[i]
		if !f.build(id).Attempt(a.Lease(id)).Active() {
			continue
		}
		run := of(a)
		if run.silent {
			tell(build.TypeAbandon, a)
			continue
		}
		o := result(cmp.Or(run.content, "right"), cmp.Or(run.status, build.StatusExited))
		o.Work.Millis = uint32(run.millis)
		f.must(f.commitCommand(f.workerIndex(a.Worker), id, a.Lease(id), o))
	}
}

// earnedAs is what a build has paid an account for one purpose.
func earnedAs(b *build.Build, account ID, purpose string) (sum escrow.Credits) {
	for _, t := range b.Transfers {
		if t.To == account && t.Purpose == purpose {
			sum += t.Amount
		}
	}
	return sum
}

// gained is what a worker has gained by a build's transfers.
func gained(b *build.Build, worker ID) (sum escrow.Credits) {
	for _, t := range b.Transfers {
		if t.To == worker {
			sum += t.Amount
		}
		if t.From == worker {
			sum -= t.Amount
		}
	}
	return sum
}

func (f *farm) wantAward(id ID, worker int, rate escrow.Credits) {
	f.t.Helper()
	b := f.build(id)
	if a := b.Builder(); a == nil || f.workerIndex(a.Worker) != worker || b.Share != rate {
		f.t.Fatalf("the build is %v with the bids %+v at a rate of %d, want worker %d at %d", b.State, b.Bids, b.Share, worker, rate)
	}
}

func TestRatePoolPaysByRateAndTime(t *testing.T) {
	f := rateFarm(t, farmOptions{}, risingRates(8)...)
	for _, c := range []struct {
		millis             int64
		builder, validator escrow.Credits
	}{{50, 500, 1_400}, {5_000, 35_857, 100_400}, {120_000, 857_302, 2_400_400}} { // the builder's rate is 2,000 + ⌈2/7 · 18,000⌉ = 7,143
		terms := f.sized(c.millis)
		id := f.submit(0, terms)
		f.wantAward(id, 0, 2_000) // in the entry that submits it
		b := f.runTimed(id, c.millis, takes(c.millis))
		if b.State != build.Settled || b.Verdict != build.Agreed || b.Payment != c.builder || len(b.Draws) != 1 {
			t.Fatalf("%d ms: %v, %v, paid %d after %d draws", c.millis, b.State, b.Verdict, b.Payment, len(b.Draws))
		}
		for _, a := range b.Attempts[1:] {
			if got := gained(b, a.Worker); got != c.validator {
				t.Errorf("%d ms: a validator earned %d, want %d", c.millis, got, c.validator)
			}
		}
		if want := c.builder + 2*c.validator; gained(b, b.Requester) != -want {
			t.Errorf("%d ms: the bill is %d, want %d", c.millis, -gained(b, b.Requester), want)
		}
		// A metered batch pool locked 1,200 credits for five seconds.
		if c.millis == 5_000 && (b.Stake > credit || b.Terms.Budget > 5*credit) {
			t.Errorf("five seconds lock a stake of %v and a budget of %v", b.Stake, b.Terms.Budget)
		}
	}
	if sales := f.probe().Internals().Sales; sales > 0 {
		t.Errorf("rate builds count for the going price: %+v", sales)
	}
	f.same()
}

// Nobody's report enters their own pay, and a report counts only as far as the farm's clock allows.
func TestPaidTimeIsTheOthers(t *testing.T) {
	builderRates := map[uint32]escrow.Credits{1_000_000: 9_200, 1_000: 2_008, 0: 2_000} // 2,000 + ⌈sampling · 2/5 · 18,000⌉
	for name, c := range map[string]struct {
		declared, farm int64
		rows, sample   uint32
		reports, paid  [3]int64 // by seat
	}{
		"the builder overstates":  {5_000, 20_000, 0, 1_000_000, [3]int64{20_000, 4_000, 4_100}, [3]int64{4_100, 5_000, 5_000}},
		"declared too short":      {1, 9_000, 0, 1_000_000, [3]int64{9_000, 9_000, 9_000}, [3]int64{9_000, 9_000, 9_000}},
		"declared too long":       {120_000, 100, 0, 1_000_000, [3]int64{50, 50, 50}, [3]int64{50, 50, 50}},
		"within one tick":         {10, 0, 0, 1_000_000, [3]int64{50, 50, 50}, [3]int64{50, 50, 50}},
		"all overstate at once":   {5_000, 100, 0, 1_000_000, [3]int64{20_000, 20_000, 20_000}, [3]int64{2_100, 2_100, 2_100}},
		"all pass the limit":      {5_000, 30_000, 0, 1_000_000, [3]int64{30_000, 30_000, 30_000}, [3]int64{20_000, 20_000, 20_000}},
		"rows run side by side":   {5_000, 1_000, 16, 1_000_000, [3]int64{16_000, 16_000, 16_000}, [3]int64{16_000, 16_000, 16_000}},
		"a test that runs once":   {5_000, 20_000, 0, 0, [3]int64{20_000}, [3]int64{5_000}},
		"a build is not sampled":  {5_000, 20_000, 0, 1_000, [3]int64{20_000}, [3]int64{5_000}},
		"nobody reports its time": {5_000, 100, 0, 1_000_000, [3]int64{}, [3]int64{5_000, 5_000, 5_000}},
	} {
		f := rateFarm(t, farmOptions{replicas: 1}, risingRates(6)...)
		id := f.submit(0, f.sized(c.declared, func(t *build.Terms) { t.Size.Rows, t.SamplePPM = c.rows, c.sample }))
		b := f.runTimed(id, c.farm, func(a *build.Attempt) timedRun { return timedRun{millis: c.reports[a.Seat]} })
		for _, a := range b.Attempts {
			rate := []escrow.Credits{builderRates[c.sample], validatorRate, validatorRate}[a.Seat]
			if got, want := gained(b, a.Worker), rate*escrow.Credits(20+c.paid[a.Seat])/1_000; got != want {
				t.Errorf("%s: seat %d earned %d, want %d", name, a.Seat, got, want)
			}
		}
	}
}

func TestStoppedBuildIsPaid(t *testing.T) {
	f := rateFarm(t, farmOptions{}, risingRates(6)...)
	id := f.submit(0, f.sized(50))
	if l := f.state().Assignments(build.AccountID(f.workers[0])).Leases[0]; l.LimitMillis != 10_000 || l.BoundUntil != f.state().Now()+70_000 {
		t.Errorf("the assignment is %+v", l)
	}
	b := f.runTimed(id, 10_000, func(*build.Attempt) timedRun { return timedRun{millis: 10_003, status: build.StatusTimeout} })
	if b.Verdict != build.Agreed || gained(b, b.Requester) != -(9_200+20_000+20_000)*10_020/1_000 {
		t.Errorf("the build is %v and cost %d", b.Verdict, -gained(b, b.Requester))
	}
}

// A worker whose cost is the validators' rate, the dearest that is eligible, is never better off by leaving a run or by
// claiming a limit. That holds for its worst case too: an unsampled build that pays a declaration which is far too short.
func TestSilenceAndClaimedLimitsLose(t *testing.T) {
	lies := map[string]timedRun{"silence": {silent: true}, "timeout": {millis: 1 << 30, status: build.StatusTimeout}, "memory": {millis: 1, status: build.StatusOOM}}
	rates := slices.Repeat([]escrow.Credits{validatorRate}, 12)
	for _, c := range []struct{ took, declared int64 }{{50, 50}, {50, 1}, {50, 120_000}, {5_000, 5_000}, {4_000, 1}, {9_000, 1}, {120_000, 120_000}, {120_000, 31_000}, {120_000, 600_000}} {
		for _, seat := range []struct{ number, sample uint32 }{{0, 1_000_000}, {0, 20_000}, {1, 1_000_000}} {
			f := rateFarm(t, farmOptions{replicas: 1}, rates...)
			gain := func(run timedRun) escrow.Credits {
				var deviator ID
				id := f.submit(0, f.sized(c.declared, func(t *build.Terms) { t.SamplePPM = seat.sample }))
				b := f.runTimed(id, c.took, func(a *build.Attempt) timedRun {
					if deviator == (ID{}) && a.Seat == seat.number {
						deviator = a.Worker
						return run
					}
					return timedRun{millis: c.took}
				})
				if got := gained(b, deviator); b.State != build.Settled || got < -b.Terms.Reserve {
					t.Errorf("%+v, %+v: the build is %v, and the worker got %d", c, seat, b.State, got)
				}
				return gained(b, deviator)
			}
			honest := gain(timedRun{millis: c.took}) - 20*escrow.Credits(c.took)
			for name, lie := range lies {
				if got := gain(lie); got >= honest {
					t.Errorf("%+v, %+v: %s gains %d, honesty %d", c, seat, name, got, honest)
				}
			}
		}
	}
}

// Rechecks, panels and challenges are paid by time, and the judge refuses a record in which any amount is changed.
func TestRateDisputeIsPaidByTime(t *testing.T) {
	f := rateFarm(t, farmOptions{}, risingRates(14)...)
	r := f.certify()
	id := f.submit(0, f.sized(5_000))
	b := f.runTimed(id, 4_000, func(a *build.Attempt) timedRun {
		if a.Seat == 1 && a.Round != build.RoundPanel {
			return timedRun{millis: 1, content: "forged"}
		}
		return timedRun{millis: 4_000}
	})
	f.duties()
	const run, price = 20 * 4_020, 19_175 // the builder's rate is 2,000 + ⌈2/13 · 18,000⌉ = 4,770
	if b.Verdict != build.Judged || !b.Attempts[1].Slashed || b.Payment != price || gained(b, b.Attempts[2].Worker) != 2*run || gained(b, b.Attempts[len(b.Attempts)-1].Worker) != run {
		t.Fatalf("the build is %v, with the transfers %+v", b.Verdict, b.Transfers)
	}
	for i := range b.Transfers {
		f.judgeFinds(r, id, map[string]func(*build.Transcript){fmt.Sprintf("Transfers[%d].Amount", i): func(t *build.Transcript) { t.Build.Transfers[i].Amount++ }})
	}
	f.judgeFinds(r, id, map[string]func(*build.Transcript){
		"Build.Share":             func(t *build.Transcript) { t.Build.Bids[1].Price++ },
		"Build.Price":             func(t *build.Transcript) { t.Build.Price++ },
		"Build.Payment":           func(t *build.Transcript) { t.Pool.Rate.FixedMillis++ },
		"Build.Stake":             func(t *build.Transcript) { t.Build.Stake++ },
		"Build.Winner":            func(t *build.Transcript) { t.Build.Winner++ },
		"Build.Bids[1].Price":     func(t *build.Transcript) { slices.Reverse(t.Build.Bids) },
		"Build.Draws":             func(t *build.Transcript) { t.Build.Bids[0].Price = t.Build.Bids[1].Price },
		"Build.Terms.Reserve":     func(t *build.Transcript) { t.Pool.Rate.ValidatorRate++ },
		"Attempts[2].Commitment":  func(t *build.Transcript) { t.Build.Attempts[2].Opening.Work.Millis++ },
		"Build.Terms.Size.Millis": func(t *build.Transcript) { t.Build.Terms.Size = build.Size{} },
	})
	challenge := f.runTimed(f.must(f.command(f.requesters[1], build.TypeChallenge, r.challengeOf(r.find(id)))), 4_000, takes(4_000))
	if cost := -gained(challenge, challenge.Requester); challenge.Verdict != build.Upheld || cost != f.genesis.Params.ChallengeBond+5*run {
		t.Errorf("the challenge is %v and cost %d", challenge.Verdict, cost)
	}
	f.same()
}

// A run that declares a thousandth of a core still takes a slot. At the least rate it earns and locks nothing, and settles.
func TestTinyRateBuilds(t *testing.T) {
	for v, want := range map[escrow.Credits]escrow.Credits{validatorRate: (8 + 2*20) * 70, 1: 0} {
		f := rateFarm(t, farmOptions{rules: func(p *build.Pool, _ *build.Params) { p.Rate.ValidatorRate, p.Rate.FloorMillis = v, 0 }}, 0, 0, 0, 0, 0, 0)
		b := f.runTimed(f.submit(0, f.sized(50, func(t *build.Terms) { t.Size.CPUMillis = 1 })), 50, takes(50))
		if cost := -gained(b, b.Requester); b.State != build.Settled || b.Verdict != build.Agreed || cost != want {
			t.Errorf("at a validators' rate of %d the build is %v, %v, and cost %d", v, b.State, b.Verdict, cost)
		}
		f.same()
	}
}

// A builder made a result up for a command that passes its limit, and earned the fee of its recheck without running anything.
func TestMadeUpResultEarnsNoRecheck(t *testing.T) {
	f := rateFarm(t, farmOptions{}, risingRates(14)...)
	liar := build.AccountID(f.workers[0])
	b := f.runTimed(f.submit(0, f.sized(50)), 10_000, func(a *build.Attempt) timedRun {
		if a.Worker == liar {
			return timedRun{millis: 1, content: "made up"}
		}
		return timedRun{millis: 10_000, status: build.StatusTimeout}
	})
	rechecks := b.Round(build.RoundRecheck)
	if b.Verdict != build.Judged || len(rechecks) == 0 || gained(b, liar) != 0 || gained(b, rechecks[1].Worker) != 2*b.Terms.Reserve {
		t.Errorf("the build is %v after %d rechecks, with the transfers %+v", b.Verdict, len(rechecks), b.Transfers)
	}
}

// The command really hits its limit, and all but the first validator confirm a made-up result. If that validator gave
// way to the next name, the forgery would be agreed.
func TestAValidatorsLimitIsDisputed(t *testing.T) {
	f := rateFarm(t, farmOptions{}, risingRates(14)...)
	var honest ID
	b := f.runTimed(f.submit(0, f.sized(50)), 10_000, func(a *build.Attempt) timedRun {
		if honest == (ID{}) && a.Seat == 1 {
			honest = a.Worker
		}
		if a.Worker == honest || a.Round == build.RoundPanel {
			return timedRun{millis: 10_000, status: build.StatusTimeout}
		}
		return timedRun{millis: 1, content: "made up"}
	})
	if b.Verdict != build.Judged || b.Delivered == b.Builder().Result() || gained(b, honest) <= 0 {
		t.Errorf("the build is %v, with the transfers %+v", b.Verdict, b.Transfers)
	}
}
