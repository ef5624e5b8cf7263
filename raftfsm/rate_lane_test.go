package raftfsm

import (
	"cmp"
	"slices"
	"testing"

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
	asks := map[int]standing{}
	for w, rate := range rates {
		asks[w] = standing{rate, 1}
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
func (f *farm) standRates(asks map[int]standing) {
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
	}{{50, 140, 1_400}, {5_000, 10_040, 100_400}, {120_000, 240_040, 2_400_400}} {
		terms := f.sized(c.millis)
		pool, _ := f.state().Pool("pool")
		quote := f.market("pool").Public().Estimate(pool, &terms, nil)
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
		if want := (build.Estimate{Rate: 2_000, Builder: c.builder, Validators: 2 * c.validator, Most: terms.Budget}); quote != want || gained(b, b.Requester) != -c.builder-2*c.validator {
			t.Errorf("%d ms: the quote is %+v and the bill %d, want %+v", c.millis, quote, -gained(b, b.Requester), want)
		}
		// A metered batch pool locked 1,200 credits for five seconds.
		if c.millis == 5_000 && (b.Stake > credit || b.Terms.Budget > 5*credit) {
			t.Errorf("five seconds lock a stake of %v and a budget of %v", b.Stake, b.Terms.Budget)
		}
	}
	if sales := f.state().markets.sales; len(sales) > 0 {
		t.Errorf("rate builds count for the going price: %+v", sales)
	}
	f.same()
}
