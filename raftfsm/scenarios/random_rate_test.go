package scenarios

import (
	"fmt"
	"math"
	"math/big"
	"slices"
	"testing"

	"gavel/internal/testkit/longtest"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// Builds of a rate pool and of a spot pool end in every way, with asks that change, reports of any length, challenges and restored
// replicas. The judge recomputes each, and a naive oracle the pay. No credit is made or lost.
func TestRandomTimedBuilds(t *testing.T) {
	for i := range uint64(4) {
		lane := []build.Lane{build.LaneRate, build.LaneSpot}[i/2]
		t.Run(fmt.Sprint(i+1, lane), func(t *testing.T) {
			longtest.Slow(t)
			t.Parallel()
			c := newOddities(t, lane, 100*longtest.Seed(t)+i, i%2 > 0)
			c.replicas = append(c.replicas, c.replicas[0])
			c.snapshotRestore(1)
			before, paid := c.allCredits(), 0
			for turn := range longtest.Runs(20_000, 1_500) {
				seen := c.seen
				c.turn()
				settled := c.probe().Internals().Settled
				for _, id := range settled[max(0, len(settled)-int(c.seen-seen)):] {
					b := c.build(id)
					paid += c.checkRatePay(b)
				}
				if turn%97 == 0 {
					c.same()
					c.snapshotRestore(1)
				}
				if t.Failed() {
					return
				}
			}
			if after := c.allCredits(); after != before && c.genesis.Params.Treasury != build.TreasuryBurn || paid == 0 {
				t.Errorf("%v credits became %v, in %d payments", before, after, paid)
			}
			t.Logf("ends %v, %d payments, %d seats passed on, %d without a stake, %d for kinds", c.ends, paid, c.passed, c.unstaked, c.kindSeats)
		})
	}
}

// allCredits is the sum of all accounts that builds and asks touch.
func (f *farm) allCredits() (sum escrow.Credits) {
	for _, k := range slices.Concat(f.workers, f.requesters) {
		sum += f.balance(build.AccountID(k))
	}
	for _, c := range f.genesis.Coordinators {
		sum += f.balance(c.ID)
	}
	for _, b := range f.state().Live() {
		sum += f.balance(build.EscrowID(b.ID))
	}
	return sum + f.balance(f.state().Treasury())
}

// checkRatePay holds what each worker has received for its runs to naivePay, and returns how many were paid.
func (f *farm) checkRatePay(b *build.Build) (paid int) {
	pool := f.state().PoolOf(b)
	for i := range b.Attempts {
		a := &b.Attempts[i]
		purpose, rates := [...]string{"validator", "recheck", "panel"}[a.Round], []escrow.Credits{pool.Rate.ValidatorRate}
		if a == b.Builder() {
			purpose, rates = "price", naiveBuilderRates(pool, b)
		}
		var got int64
		for _, t := range b.Transfers {
			if t.To == a.Worker && t.Purpose == purpose {
				got += int64(t.Amount)
			}
		}
		if got == 0 || a.State != build.AttemptOpened || b.OnKindPanel(a) || a == b.Builder() && len(b.Terms.Value.Steps) > 1 {
			continue
		}
		paid++
		if a.Round != build.RoundFirst && b.Cost() > b.Terms.Budget-credit/1_000 && got < naivePay(&pool.Rate, b, a, rates[0]) {
			continue // the budget is used up, and did not pay the whole dispute
		}
		if !slices.ContainsFunc(rates, func(rate escrow.Credits) bool { return naivePay(&pool.Rate, b, a, rate) == got }) {
			f.t.Errorf("build %x, %v: attempt %d earned %d, want %d", b.ID[:4], b.Verdict, i, got, naivePay(&pool.Rate, b, a, rates[0]))
		}
	}
	return paid
}

// naiveBuilderRates returns the builder's rate for a right result, and its own rate, which a flaky build pays.
func naiveBuilderRates(pool *build.Pool, b *build.Build) []escrow.Credits {
	v, second, own := pool.Rate.ValidatorRate, b.Share, b.Price
	if pool.Lane == build.LaneSpot {
		rateOf := func(price escrow.Credits) (rate escrow.Credits) {
			for rate < v && pool.Rate.Cost(rate+1, b.Terms.Size, b.Terms.Size.Millis) <= price && price > 0 {
				rate++
			}
			return rate
		}
		price := b.Terms.Reserve - b.Reference
		if len(b.Penalties) > 0 { // a successor costs what the first winner did, or its own bid
			price = min(price, max(b.Price, b.Terms.Reserve-b.Penalties[0].Reference))
		}
		second, own = rateOf(price), rateOf(b.Price)
	}
	runs := float64(b.Terms.Validators) * float64(b.Terms.SamplePPM) / 1e6
	if b.Terms.Vary != 0 {
		runs *= 2
	}
	q := min(1, runs/float64(b.Domains-1))
	return []escrow.Credits{second + escrow.Credits(math.Ceil(q*float64(v-second)-1e-6)), own}
}

// naivePay follows the protocol's sentences in exact fractions. The median is the least time that half of all reach.
func naivePay(r *build.RateRules, b *build.Build, a *build.Attempt, rate escrow.Credits) int64 {
	s := b.Terms.Size
	times := []int64{s.Millis}
	cores := max(1_000, int64(s.CPUMillis), int64(s.MemoryBytes*1000/r.CoreBytes))
	bought := int64(math.MaxInt64) // the longest time that the maximum price pays for; a challenge has none
	if b.Terms.Reserve > 0 {
		bought = ((int64(b.Terms.Reserve)+1)*1_000_000-1)/(int64(r.ValidatorRate)*cores) - r.FixedMillis
	}
	for _, o := range b.Attempts {
		if o.Worker == a.Worker || o.State != build.AttemptOpened || o.Round == build.RoundRecheck || o.Opening.Work.Millis == 0 {
			continue
		}
		times = append(times, slices.Min([]int64{int64(o.Opening.Work.Millis), b.Terms.TimeoutMillis, bought,
			int64(r.Multiple) * max(s.Millis, r.FloorMillis), (o.CommittedAt - o.AssignedAt + 2_000) * max(1, int64(s.Rows))}))
	}
	millis := slices.Min(slices.DeleteFunc(slices.Clone(times), func(t int64) bool {
		return 2*len(slices.DeleteFunc(slices.Clone(times), func(o int64) bool { return o > t })) < len(times)
	}))
	pay := big.NewRat(int64(rate), 1)
	pay.Mul(pay, big.NewRat(cores, 1_000))
	pay.Mul(pay, big.NewRat(r.FixedMillis+millis, 1_000))
	whole := new(big.Int).Quo(pay.Num(), pay.Denom()).Int64()
	if b.Terms.Vary != 0 && a.Seat > 0 && a.Round != build.RoundRecheck {
		return 2 * whole
	}
	return whole
}
