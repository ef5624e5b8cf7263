package sim

import (
	"math"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"gavel/internal/display"
	"gavel/internal/testkit/longtest"
	"gavel/raftfsm/escrow"
)

const (
	// A quote is close if it differs from the bill by at most this part of the bill.
	closeQuote = 0.25
	// runNoise is the part by which a run may be shorter or longer than its command's usual time.
	runNoise = 0.1
)

// TestQuotesOfAnIdleFarmAreCloseToTheBills runs each command once. Then it asks for a quote and runs the command again,
// alone on the farm. The machines have equal speeds, but unequal sizes and rates. The user states no expected time.
func TestQuotesOfAnIdleFarmAreCloseToTheBills(t *testing.T) {
	longtest.Slow(t)
	for _, pool := range []string{poolMarket, poolRate} {
		t.Run(laneOfPool[pool], func(t *testing.T) {
			if ranApart(t) {
				return
			}
			random := rand.New(rand.NewPCG(longtest.Seed(t), 0))
			fleet := newFleet(random)
			for i := range fleet {
				fleet[i].speed = 1
			}
			count, longest := 10, 2*time.Minute
			if longtest.Whole() {
				count, longest = 20, 10*time.Minute
			}
			chores := newChores(random, "command", count, longest)
			var mu sync.Mutex // guards random
			noise := func() float64 {
				mu.Lock()
				defer mu.Unlock()
				return 1 + runNoise*(2*random.Float64()-1)
			}
			inBubble(t, func(t *testing.T, dir string) {
				inUnequalFarm(t, dir, pool, fleet, noise, func(f *unequalFarm) { f.checkQuotes(chores) })
			})
		})
	}
}

func (f *unequalFarm) checkQuotes(chores []chore) {
	for _, c := range chores {
		f.bill(c)
	}
	near, worst := 0, 0.0
	for _, c := range chores {
		quoted := escrow.Credits(must(f.buyers[0].Quote(f.ctx, f.order(c))).Expected)
		billed := f.bill(c)
		miss := math.Abs(float64(quoted-billed)) / float64(billed)
		worst = max(worst, miss)
		if miss <= closeQuote {
			near++
		} else {
			f.t.Logf("%v is quoted %v, and costs %v", c, quoted, billed)
		}
	}
	f.t.Logf("%s pool: %d of %d quotes are within %.0f %% of the bill; the worst misses by %.0f %%", laneOfPool[f.pool], near, len(chores), 100*closeQuote, 100*worst)
	if 10*near < 9*len(chores) {
		f.t.Error("want nine of ten")
	}
}

// bill builds a command, and returns what its user has paid.
func (f *unequalFarm) bill(c chore) (paid escrow.Credits) {
	settled := f.follow(f.buyers[0], must(f.buyers[0].Submit(f.ctx, f.order(c))))
	if last := settled[len(settled)-1]; !succeeded(last) {
		f.t.Errorf("%v ends as %s, %s: %s", c, last.Verdict, last.Status, last.Reason)
	}
	for _, b := range settled {
		paid += display.Cost(b)
	}
	return paid
}
