package sim

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"gavel/internal/testkit/longtest"
)

// chain is a case of the test.
type chain struct {
	name          string
	way           way
	inputs, depth int
	maximum       steps // of one action; lower a number when a change saves a step
}

// manyInputs is the size of the large tree. The digests of 5,000 inputs fill the line for most of one more round trip.
var manyInputs = longtest.Runs(5000, 300)

// The aims for round trips are 10, 10, 12, the proxy's and 2 more, and 7.
var chains = []chain{
	{"proxy", way{pool: poolHouse}, 1, 3, steps{9, 11, 32, 3, 20, 14, 7, 3, 56}},
	{"token", way{pool: poolHouse, token: true}, 1, 3, steps{8, 11, 32, 3, 20, 14, 7, 3, 56}},
	{"rate pool", way{pool: poolRate}, 1, 3, steps{9, 11, 32, 3, 20, 14, 7, 3, 56}},
	{"auction", way{pool: poolMarket}, 1, 3, steps{11, 16, 38, 9, 27, 29, 21, 4, 68}}, // how many bids share an entry varies
	{"large tree", way{pool: poolHouse}, manyInputs, 12, steps{9 + int64(manyInputs/5000), 11, 50, 3, 22, 14, 7, 3, 66}},
	{"direct", way{pool: poolHouse, token: true, early: true}, 1, 3, steps{6, 0, 24, 0, 1, 0, 0, 0, 17}}, // last, because its rebuilds run at any later time
}

const (
	smallBytes, largeBytes = 100, 12 << 20 // of outputs
	// maxIdle is for how many round trips a large output may leave the line idle, on both hops together. Windows grow
	// in that time. The aim of 1.3 times a plain copy allows 52 for 200 MB at 60 ms.
	maxIdle = 32
)

// The waiting chain once became a third slower, and no test noticed. See "Counted steps" in docs/CONTRIBUTING.md.
func TestStepsOfAChainedAction(t *testing.T) {
	if ranApart(t) {
		return
	}
	seed, watch := longtest.Seed(t), watchSyncs(t)
	inBubble(t, func(t *testing.T, dir string) {
		err := inSites(dir, seed, len(chains)+1, mixer{}, 2, func(s *sites) {
			watch.listen(s.farm.countSync)
			checkLargeOutput(t, s, len(chains))
			for account, c := range chains {
				c.check(t, s, account)
			}
		})
		if err != nil {
			t.Error(err)
		}
	})
}

func (c chain) check(t *testing.T, s *sites, account int) {
	all, err := c.run(s, account)
	if err != nil {
		t.Errorf("%s: %v", c.name, err)
		return
	}
	rank := len(all) / 2 // timers add a step to some actions, and two steps sometimes share one write
	if c.way.early {
		rank = 0 // rebuilds begin whenever the real machine is idle
	}
	for kind, maximum := range c.maximum {
		var counts []int64
		for _, one := range all {
			counts = append(counts, one[kind])
		}
		slices.Sort(counts)
		got := counts[rank]
		t.Logf("%s: %d %s, of %v", c.name, got, stepNames[kind], counts)
		checkLimit(t, c.name, kind, got, maximum)
	}
}

func checkLimit(t *testing.T, name string, kind int, got, maximum int64) {
	t.Helper()
	if got > maximum {
		t.Errorf("%s: an action takes %d %s, want at most %d", name, got, stepNames[kind], maximum)
	} else if got < maximum/2 {
		t.Errorf("%s: only %d %s are counted: mend the counter, or lower the limit of %d", name, got, stepNames[kind], maximum)
	}
}

// Each call costs both ends a wake-up, and on one machine these costs decide how long a chain takes. The count has all
// calls of clients, workers and coordinators, also those that timers make.
func TestCallsOfAChainedAction(t *testing.T) {
	if ranApart(t) {
		return
	}
	const actions, maxCalls = 20, 90
	seed := longtest.Seed(t)
	inBubble(t, func(t *testing.T, dir string) {
		err := oneMachine.run(dir, seed, 1, mixer{}, 2, func(s *sites) {
			ctx, conn, err := s.connect(0, way{pool: poolHouse})
			if err != nil {
				t.Error(err)
				return
			}
			b, before := newBazel(conn, 1, 3), s.farm.meter.calls.Load()
			for i := range actions {
				if err := b.next(ctx, smallBytes); err != nil {
					t.Errorf("action %d: %v", i+1, err)
					return
				}
			}
			got := (s.farm.meter.calls.Load() - before + actions - 1) / actions
			t.Logf("an action takes %d calls at the coordinators", got)
			if got > maxCalls || got < maxCalls/2 {
				t.Errorf("want %d to %d", maxCalls/2, maxCalls)
			}
		})
		if err != nil {
			t.Error(err)
		}
	})
}

// run returns the steps of some actions. It leaves out the first, which finds empty caches.
func (c chain) run(s *sites, account int) ([]steps, error) {
	ctx, conn, err := s.connect(account, c.way)
	if err != nil {
		return nil, err
	}
	b, all := newBazel(conn, c.inputs, c.depth), make([]steps, 6)
	for i := range all {
		if all[i], _, err = s.farm.meter.count(func() error { return b.next(ctx, smallBytes) }); err != nil {
			return nil, fmt.Errorf("action %d: %w", i+1, err)
		}
		if c.way.early { // otherwise the build that records this action would count for the next
			time.Sleep(2 * time.Second)
		}
	}
	return all[1:], nil
}

// checkLargeOutput compares the time that a large output adds to an action with the time that the line needs for its
// two hops: from the builder to a coordinator, and from there to a proxy. The builder once uploaded the output twice,
// if the verdict came during its early delivery.
func checkLargeOutput(t *testing.T, s *sites, account int) {
	ctx, conn, err := s.connect(account, way{pool: poolHouse})
	if err != nil {
		t.Error(err)
		return
	}
	b := newBazel(conn, 1, 3)
	var took []time.Duration
	before := s.farm.net.far.Load()
	for _, size := range []int{smallBytes, smallBytes, largeBytes} {
		began := time.Now()
		if err := b.next(ctx, size); err != nil {
			t.Errorf("an output of %d bytes: %v", size, err)
			return
		}
		took = append(took, time.Since(began))
	}
	if crossed := s.farm.net.far.Load() - before; crossed > 2*largeBytes+largeBytes/10 {
		t.Errorf("%d bytes crossed the line for an output of %d, want two copies", crossed, largeBytes)
	}
	idle := int((took[2] - took[1] - 2*largeBytes*time.Second/lineSpeed) / trip)
	t.Logf("a large output leaves the line idle for %d round trips", idle)
	if idle < 0 || idle > maxIdle {
		t.Errorf("want 0 to %d", maxIdle)
	}
}
