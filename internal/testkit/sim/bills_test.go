package sim

import (
	"context"
	"fmt"
	"math"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/display"
	"gavel/internal/testkit/longtest"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// These tests buy builds in the default pool of a new market. See "Bills" in docs/CONTRIBUTING.md.

const (
	// billAllowance is what a bill may have beside three runs at the validators' rate.
	billAllowance = escrow.One / 50
	halfAnHour    = 30 * time.Minute
)

// equalFleet returns seven machines of one size and speed. Their rates rise from 0.012 to 0.018.
func equalFleet(stake escrow.Credits) (fleet []hardware) {
	for i := range escrow.Credits(7) {
		fleet = append(fleet, hardware{processors: 4, slots: 4, memoryBytes: 16 << 30, speed: 1, rate: 12_000 + 1_000*i, stake: stake})
	}
	return fleet
}

// inMarket calls use with a market of equal machines, in a process of its own. A stake of 0 is fleetStake.
func inMarket(t *testing.T, stake escrow.Credits, use func(*testing.T, *unequalFarm), amend ...func(*raftfsm.Genesis)) {
	longtest.Slow(t)
	if ranApart(t) {
		return
	}
	inBubble(t, func(t *testing.T, dir string) {
		inUnequalFarm(t, dir, poolMarket, equalFleet(stake), func() float64 { return 1 }, func(f *unequalFarm) { use(t, f) }, amend...)
	})
}

// command returns a new command that takes some time, and its order with default terms. Only a long one has a longer timeout.
func (f *unequalFarm) command(name string, takes time.Duration) *client.Order {
	o := must(client.NewOrder(f.sources, []string{name, takes.String()}, "out"))
	o.Pool = f.pool
	o.Action.TimeoutMillis = max(client.DefaultTimeout, takes+takes/10).Milliseconds()
	return o
}

// buy builds an order that must pass, checks the books of each try, and returns the tries.
func (f *unequalFarm) buy(what string, buyer *client.Farm, o *client.Order) []*gavelv1.Build {
	id, err := buyer.Submit(f.ctx, o)
	if err != nil {
		f.t.Errorf("%s is refused: %v", what, err)
		return nil
	}
	tries := f.follow(buyer, id)
	if last := tries[len(tries)-1]; !succeeded(last) {
		f.t.Errorf("%s ends as %s, %s: %s", what, last.Verdict, last.Status, last.Reason)
	}
	for _, b := range tries {
		f.checkBooks(what, b)
	}
	return tries
}

// checkBooks demands that each run of a settled build has earned its seller's cost, and that the bill is at most three runs
// at the validators' rate and billAllowance.
func (f *unequalFarm) checkBooks(what string, view *gavelv1.Build) {
	f.read(func(state *raftfsm.State) {
		b, _ := state.Build(build.ID(view.Id))
		var longest time.Duration
		var margins []escrow.Credits
		for _, s := range f.sellers {
			ran := ranFor(b, s)
			longest = max(longest, ran)
			pay, cost := earnedBy(b, s), s.costOf(1, ran)
			if pay < cost {
				f.t.Errorf("%s: %s earns %v, and her run of %v costs her %v", what, s.name, pay, ran, cost)
			}
			if ran > 0 {
				margins = append(margins, pay-cost)
			}
		}
		bill, limit := display.Cost(view), 3*build.DefaultSpotRate*escrow.Credits(longest.Milliseconds())/1000+billAllowance
		if bill > limit {
			f.t.Errorf("%s: the bill for runs of %v is %v, want at most %v", what, longest, bill, limit)
		}
		f.t.Logf("%s: declares %v, %s after %v; bill %v of at most %v; the sellers gain %v",
			what, time.Duration(b.Terms.Size.Millis)*time.Millisecond, view.Status, longest, bill, limit, margins)
	})
}

func totalBill(tries []*gavelv1.Build) (sum escrow.Credits) {
	for _, b := range tries {
		sum += display.Cost(b)
	}
	return sum
}

// A build of one second once cost 2.1 credits, and its builder could earn less than her cost.
func TestABillIsThreeRunsAndCoversEachSellersCost(t *testing.T) {
	inMarket(t, 0, func(t *testing.T, f *unequalFarm) { f.checkBills(time.Second, time.Minute) })
}

func TestABillOfHalfAnHourIsThreeRunsAndCoversEachSellersCost(t *testing.T) {
	longtest.Long(t)
	inMarket(t, 0, func(t *testing.T, f *unequalFarm) { f.checkBills(halfAnHour) })
}

// checkBills builds commands for the first time, again, and with wrong expected times. They run side by side, because
// each simulated second costs processor time.
func (f *unequalFarm) checkBills(times ...time.Duration) {
	var all sync.WaitGroup
	defer all.Wait()
	buyer := f.buyers[0]
	for _, takes := range times {
		all.Go(func() {
			if tries := f.buy(fmt.Sprint(takes, ", first"), buyer, f.command("usual", takes)); len(tries) > 1 {
				f.t.Errorf("the first build of %v needs %d tries, want one", takes, len(tries))
			}
			quoted := escrow.Credits(must(buyer.Quote(f.ctx, f.command("usual", takes))).Expected)
			billed := totalBill(f.buy(fmt.Sprint(takes, ", repeated and quoted ", quoted), buyer, f.command("usual", takes)))
			if math.Abs(float64(quoted-billed)) > closeQuote*float64(billed) {
				f.t.Errorf("a repeated build of %v is quoted %v, and costs %v", takes, quoted, billed)
			}
		})
		for name, expected := range map[string]time.Duration{"too short": takes / 10, "too long": 10 * takes} {
			all.Go(func() {
				o := f.command(name, takes)
				o.ExpectTime = expected
				o.Action.TimeoutMillis = max(o.Action.TimeoutMillis, expected.Milliseconds())
				f.buy(fmt.Sprint(takes, ", ", name), buyer, o)
			})
		}
	}
}

func TestTheFirstBuildOfNineMinutesRunsOnce(t *testing.T) {
	inMarket(t, 100*escrow.One, func(t *testing.T, f *unequalFarm) {
		if tries := f.buy("nine minutes", f.buyers[0], f.command("make", 9*time.Minute)); len(tries) != 1 || len(tries[0].Attempts) != 3 {
			t.Errorf("the build has %d tries, want one with three runs", len(tries))
		}
	})
}

func TestSmallStakesServeABuildOfHalfAnHour(t *testing.T) {
	longtest.Long(t)
	inMarket(t, 100*escrow.One, func(t *testing.T, f *unequalFarm) {
		for _, what := range []string{"first", "second"} {
			o := f.command("make", halfAnHour)
			o.Action.TimeoutMillis = time.Hour.Milliseconds()
			f.buy(what, f.buyers[0], o)
		}
	})
}

func TestABuyerNeedsNoFlagsAndKeepsHerLimits(t *testing.T) {
	inMarket(t, 100*escrow.One, func(t *testing.T, f *unequalFarm) {
		patient := f.command("patient", time.Second)
		patient.Action.TimeoutMillis = (24 * time.Hour).Milliseconds()
		f.buy("a timeout of 24 hours", f.buyers[0], patient)

		admin := f.connect(f.keyOf("admin"))
		defer admin.Close()
		must(admin.Do(f.ctx, build.TypeBurn, &build.Money{Account: f.farm.buyers[1].ID, Amount: drop - escrow.One}))
		f.buy("a balance of 1 credit", f.buyers[1], f.command("poor", time.Second))

		f.checkProjectsKeepTheirTimes()
		f.checkTypedLimits()
	})
}

// checkProjectsKeepTheirTimes runs one command in a quick and in a slow project, in turns.
func (f *unequalFarm) checkProjectsKeepTheirTimes() {
	for _, repeated := range []bool{false, true} {
		for _, takes := range []time.Duration{time.Second, 15 * time.Second} {
			o := f.command("shared", 0)
			o.Dir = f.newDir()
			writeFile(filepath.Join(o.Dir, workFile), takes.String())
			o.Purpose.Project = fmt.Sprint("project-", takes)
			q := must(f.buyers[0].Quote(f.ctx, o))
			if repeated && q.ExpectedMillis != takes.Milliseconds() || !repeated && q.Basis != "guess" {
				f.t.Errorf("%s, repeated %t: the client expects %d ms from %s", o.Purpose.Project, repeated, q.ExpectedMillis, q.Basis)
			}
			if tries := f.buy(o.Purpose.Project, f.buyers[0], o); len(tries) > 1 {
				f.t.Errorf("%s needs %d tries, want one", o.Purpose.Project, len(tries))
			}
		}
	}
}

// checkTypedLimits orders a command of 30 s that is expected to take 1 s, with limits that pay for no try, for some, and
// for all. A run of 30 s earns at most 0.6004 credits, and the stopped try of 10 s before it costs up to 0.62.
func (f *unequalFarm) checkTypedLimits() {
	const cent = escrow.One / 100
	var all sync.WaitGroup
	defer all.Wait()
	for _, c := range []struct {
		price, budget escrow.Credits // 0 if the buyer types none
		tries         int
		passes        bool
	}{
		{cent, 0, 0, false},
		{10 * cent, 0, 1, false},
		{50 * cent, 0, 2, false},
		{100 * cent, 0, 2, true},
		{0, 5 * cent, 0, false},
		{0, 50 * cent, 1, false},
		{0, 200 * cent, 2, false},
		{0, 400 * cent, 2, true},
		{100 * cent, 200 * cent, 2, false},
		{100 * cent, 400 * cent, 2, true},
	} {
		what := fmt.Sprintf("--max-price %v --budget %v", c.price, c.budget)
		o := f.command(what, 30*time.Second)
		o.ExpectTime = time.Second
		if c.price > 0 {
			o.MaxPrice = &c.price
		}
		if c.budget > 0 {
			o.Budget = &c.budget
		}
		all.Go(func() {
			tries, err := f.run(f.buyers[2], o)
			if passed := err == nil && succeeded(tries[len(tries)-1]); passed != c.passes || len(tries) != c.tries {
				f.t.Errorf("%s: passes %t after %d tries, want %t after %d: %v", what, passed, len(tries), c.passes, c.tries, err)
			}
			for _, b := range tries {
				f.checkBooks(what, b)
				if c.price > 0 && escrow.Credits(b.Payment) > c.price {
					f.t.Errorf("%s: a builder is paid %v", what, escrow.Credits(b.Payment))
				}
			}
			if paid := totalBill(tries); c.budget > 0 && paid > c.budget {
				f.t.Errorf("%s: %d tries cost %v", what, len(tries), paid)
			}
		})
	}
}

// run builds an order as gavel submit does, and returns its settled tries.
func (f *unequalFarm) run(buyer *client.Farm, o *client.Order) (tries []*gavelv1.Build, err error) {
	ctx, cancel := context.WithTimeout(f.ctx, 5*time.Minute)
	defer cancel()
	_, err = buyer.Run(ctx, o, client.Watch{Changed: func(b *gavelv1.Build) { tries = withSettled(tries, b) }})
	return tries, err
}

// Eight jobs once ended with "nobody bid", because the sellers were 400 ms away. Here their bids then also come 4 s late,
// as with a slow disk. A round trip of 4 s is another case: a worker gives up a coordinator that takes 3 s to greet it.
func TestJobsPassWithDistantAndLateSellers(t *testing.T) {
	defaultTimeout := func(g *raftfsm.Genesis) { g.Params.LeaseMillis = build.DefaultParams().LeaseMillis }
	inMarket(t, 100*escrow.One, func(t *testing.T, f *unequalFarm) {
		const trip = 400 * time.Millisecond
		for _, late := range []time.Duration{0, 4 * time.Second} {
			for _, s := range f.sellers {
				s.lateBy.Store(int64(late))
				f.farm.net.set(link{s.host, f.farm.nodes[0].host}, weather{delay: trip / 2})
				f.farm.net.set(link{f.farm.nodes[0].host, s.host}, weather{delay: trip / 2})
			}
			began := time.Now()
			var jobs sync.WaitGroup
			for i := range 8 {
				jobs.Go(func() {
					what := fmt.Sprintf("job %d with bids %v late", i+1, late)
					tries, err := f.run(f.buyers[0], f.command(what, time.Second))
					if err != nil {
						t.Errorf("%s: %v", what, err)
					} else if last := tries[len(tries)-1]; !succeeded(last) {
						t.Errorf("%s ends as %s: %s", what, last.Verdict, last.Reason)
					}
				})
			}
			jobs.Wait()
			t.Logf("eight jobs with a round trip of %v and bids %v late take %v", trip, late, time.Since(began).Round(time.Second))
		}
	}, defaultTimeout)
}
