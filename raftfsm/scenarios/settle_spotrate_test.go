package scenarios

import (
	"slices"
	"strings"
	"testing"

	. "gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// timedTerms returns the terms of a build that declares a size, with the default budget.
func (f *farm) timedTerms(declaredSeconds int64, cpuMillis uint32) build.Terms {
	t := f.terms(build.LaneSpot)
	if declaredSeconds > 0 {
		t.Size = build.Size{Millis: declaredSeconds * 1000, CPUMillis: cpuMillis}
	}
	pool := f.probe().OriginalPool("pool")
	t.Budget = pool.DefaultBudget(&f.genesis.Params, &t, f.state().SpotRate(pool))
	return t
}

// runsFor settles an awarded build whose runs take the given time. A worker reports the time and result that `says` returns.
func (f *farm) runsFor(id ID, seconds int64, says func(a *build.Attempt) (content string, seconds int64)) *build.Build {
	f.t.Helper()
	for f.build(id).State != build.Settled && !f.build(id).State.Delivering() {
		active := slices.DeleteFunc(slices.Clone(f.build(id).Attempts), func(a build.Attempt) bool { return !a.Active() })
		for _, a := range active {
			f.must(f.command(f.workers[f.workerIndex(a.Worker)], build.TypeStart, &build.LeaseRef{Build: id, Lease: a.Lease(id)}))
		}
		for second := int64(0); len(active) > 0 && second < seconds; second += 2 {
			f.tick(2_000)
			for _, a := range active {
				f.must(f.command(f.workers[f.workerIndex(a.Worker)], build.TypeHeartbeat, &build.LeaseRef{Build: id, Lease: a.Lease(id)}))
			}
		}
		for _, a := range active {
			content, said := says(&a)
			o := result(content, build.StatusExited)
			o.StartedWallMillis, o.FinishedWallMillis = 1, 1+said*1000
			f.must(f.commitCommand(f.workerIndex(a.Worker), id, a.Lease(id), o))
		}
		f.duties()
		f.open()
		if b := f.build(id); b.State == build.Panel && !b.Panelled {
			f.tick(2_000)
		}
	}
	f.deliver(id)
	return f.build(id)
}

func after(seconds int64) func(*build.Attempt) (string, int64) {
	return func(*build.Attempt) (string, int64) { return "right", seconds }
}

// seatPay returns what the worker in a seat of the first round has earned in a build.
func seatPay(b *build.Build, seat uint32) (sum escrow.Credits) {
	for _, a := range b.Round(build.RoundFirst) {
		for _, x := range b.Transfers {
			if a.Seat == seat && x.To == a.Worker {
				sum += x.Amount
			}
		}
	}
	return sum
}

func spotAlone(t *testing.T, rules build.Rules) *farm {
	return newFarm(t, farmOptions{lane: build.LaneSpot, workers: 8, replicas: 2, drop: 10_000 * credit, stake: 1_000 * credit, seed: 7, under: rules})
}

// A validator got 1 credit for ten minutes, which cost it 9.
func TestFlatSpotPoolSupplementsValidatorsForTheirTime(t *testing.T) {
	for name, c := range map[string]struct {
		rules          build.Rules
		declared, took int64
		cpuMillis      uint32
		budget, want   escrow.Credits
	}{
		"under rules 13":             {build.RulesSized, 100, 100, 1000, 0, credit},
		"the fee is the least pay":   {build.RulesPaid, 10, 10, 1000, 0, credit},
		"the rate":                   {build.RulesPaid, 100, 100, 1000, 0, 2 * credit},
		"half a core counts as one":  {build.RulesPaid, 100, 100, 500, 0, 2 * credit},
		"four cores":                 {build.RulesPaid, 30, 30, 4000, 0, 2_400_000},
		"faster than declared":       {build.RulesPaid, 400, 60, 1000, 0, 1_200_000},
		"four times the declared":    {build.RulesPaid, 20, 100, 1000, 0, 1_600_000},
		"nothing declared":           {build.RulesPaid, 0, 260, 0, 0, 4_800_000},
		"a budget that is too small": {build.RulesPaid, 40, 40, 16_000, 21_100_000, 9_900_000},
	} {
		t.Run(name, func(t *testing.T) {
			f := spotAlone(t, c.rules)
			terms := f.timedTerms(c.declared, c.cpuMillis)
			if c.budget > 0 {
				terms.Budget = c.budget
			}
			id := f.submit(0, terms)
			f.auctioned(id, prices(8)...)
			if b := f.runsFor(id, c.took, after(c.took)); seatPay(b, 1) != c.want || seatPay(b, 2) != c.want {
				t.Errorf("the validators earn %v and %v, want %v", seatPay(b, 1), seatPay(b, 2), c.want)
			}
		})
	}
}

func TestTwoColludersGainNothingByStretchingTheirTimes(t *testing.T) {
	for _, honestSeat := range []uint32{0, 2} {
		f := spotAlone(t, build.RulesPaid)
		id := f.submit(0, f.timedTerms(100, 1000))
		f.auctioned(id, prices(8)...)
		b := f.runsFor(id, 200, func(a *build.Attempt) (string, int64) {
			if a.Seat == honestSeat {
				return "right", 100
			}
			return "right", 200
		})
		if got := seatPay(b, 1); got != 2*credit {
			t.Errorf("beside an honest worker in seat %d, a validator that takes twice as long earns %v", honestSeat, got)
		}
	}
}

func TestADisputeIsPaidAfterTheOrderedRuns(t *testing.T) {
	f := spotAlone(t, build.RulesPaid)
	terms := f.timedTerms(10, 16_000)
	terms.TimeoutMillis = 40_000
	id := f.submit(0, terms)
	f.auctioned(id, prices(8)...)
	b := f.runsFor(id, 40, func(a *build.Attempt) (string, int64) {
		if a.Round != build.RoundPanel && a.Worker == f.build(id).Builder().Worker {
			return "forged", 40
		}
		return "right", 40
	})
	if got := seatPay(b, 1); got < 12_800_000 || b.Cost() > terms.Budget || b.Cost() < terms.Budget-credit/1000 {
		t.Errorf("a validator earns %v, and the build costs %v of %v", got, b.Cost(), terms.Budget)
	}
}

func TestRunningBuildsKeepTheirPayAtASwitchOrANewRate(t *testing.T) {
	f := spotAlone(t, build.RulesSized)
	dearer := pricesTimes(build.LaneSpot, 1, 1)
	dearer.SpotRate = 50_000
	f.refused(build.CodeMalformed, f.setPool(build.SetPool{Prices: dearer}))
	var ids []ID
	for _, change := range []func(){
		func() { f.must(f.rulesCommand(build.RulesPaid, 3)) },
		func() { f.must(f.setPool(build.SetPool{Prices: dearer})) },
		func() { f.must(f.setPool(build.SetPool{Prices: pricesTimes(build.LaneSpot, 1, 2)})) }, // a change of fees keeps the rate
		func() {},
	} {
		id := f.submit(0, f.timedTerms(100, 1000))
		f.auctioned(id, prices(8)...)
		change()
		f.snapshotRestore(1)
		f.runsFor(id, 100, after(100))
		ids = append(ids, id)
	}
	for i, want := range []escrow.Credits{credit, 2 * credit, 5 * credit, 5 * credit} {
		if got := seatPay(f.build(ids[i]), 1); got != want {
			t.Errorf("build %d pays %v, want %v", i, got, want)
		}
	}
}

func TestOnlyASpotPoolHasASpotRate(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneBatch, workers: 8, replicas: 1, drop: 10_000 * credit, stake: 1_000 * credit, seed: 7, under: build.NewestRules})
	prices := pricesTimes(build.LaneBatch, 1, 1)
	prices.SpotRate = 50_000
	f.refused(build.CodeRefused, f.setPool(build.SetPool{Prices: prices}))
}

// registersRate registers worker i again, with a rate.
func (f *farm) registersRate(i int, rate escrow.Credits) build.Command {
	w, _ := f.state().Worker(build.AccountID(f.workers[i]))
	return f.command(f.workers[i], build.TypeRegister, &build.Register{
		Key: f.workers[i], Name: w.Name, Pool: w.Pool, Operator: w.Operator, Machine: w.Machine, Class: w.Class, Slots: w.Slots, Platforms: w.Platforms,
		Sandbox: build.Sandbox{Profiles: []build.Profile{owners1, owners2}}, Rate: rate,
	})
}

func TestAWorkerThatAsksMoreIsNotDrawn(t *testing.T) {
	old := spotAlone(t, build.RulesSized)
	old.refused(build.CodeMalformed, old.registersRate(0, credit))

	f := spotAlone(t, build.NewestRules)
	field := func() int {
		id := f.submit(0, f.sized(1_000))
		f.duties()
		n := len(f.build(id).Eligible)
		f.must(f.command(f.requesters[0], build.TypeCancel, &build.Cancel{Build: id}))
		return n
	}
	f.must(f.registersRate(0, build.DefaultSpotRate+1))
	f.must(f.registersRate(1, build.DefaultSpotRate))
	f.snapshotRestore(1)
	f.same()
	if n := field(); n != 7 {
		t.Errorf("%d workers are eligible beside one that asks too much", n)
	}
	f.must(f.registersRate(1, credit))
	f.must(f.registersRate(2, credit))
	if why := f.refused(build.CodeTooFew, f.command(f.requesters[0], build.TypeSubmit, &build.Submit{Terms: f.terms(build.LaneSpot)})); !strings.Contains(why, "--validator-rate") {
		t.Errorf("the refusal does not name the rate: %s", why)
	}
	f.must(f.registersRate(2, 0))
	raised := pricesTimes(build.LaneSpot, 1, 1)
	raised.SpotRate = build.DefaultSpotRate + 1
	f.must(f.setPool(build.SetPool{Prices: raised}))
	if n := field(); n != 7 {
		t.Errorf("%d workers are eligible after the pool has raised its rate", n)
	}
}
