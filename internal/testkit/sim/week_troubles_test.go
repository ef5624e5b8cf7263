package sim

import (
	"fmt"
	"math"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"gavel/internal/testkit/longtest"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// trouble is what is special about an honest seller.
type trouble string

const (
	tooSlow      trouble = "six times slower"
	littleMemory trouble = "1 GiB"
	slowLine     trouble = "1 Mbit/s"
	stops        trouble = "stops in mid-build"
)

func (t trouble) suffix() string {
	if t == "" {
		return ""
	}
	return " (" + string(t) + ")"
}

const (
	// troubledLease is the worker timeout of a troubled week. Each outage is longer.
	troubledLease = 30 * time.Second
	// heavyBytes is the size of the inputs of some builds. The slow line needs over two minutes for them.
	heavyBytes = 16 << 20
	// troubledNight is the idle time between two bursts, in which rests run out.
	troubledNight = 5 * time.Minute
)

// TestTroubledWeek adds four sellers to the unequal week, and cuts the coordinator's network each day.
// See "The unequal week" in docs/CONTRIBUTING.md.
func TestTroubledWeek(t *testing.T) {
	longtest.Slow(t)
	pools := []string{poolMarket} // it is the default, and has the same time limits as the rate pool
	if longtest.Whole() {
		pools = append(pools, poolRate)
	}
	for _, pool := range pools {
		t.Run(laneOfPool[pool], func(t *testing.T) {
			t.Parallel()
			if ranApart(t) {
				return
			}
			random := rand.New(rand.NewPCG(longtest.Seed(t), 0))
			inBubble(t, func(t *testing.T, dir string) {
				w := newUnplayedWeek(newTroubledFleet(random), random)
				inUnequalFarm(t, dir, pool, w.fleet, func() float64 { return 1 }, func(f *unequalFarm) {
					w.unequalFarm = f
					w.playTroubles(random)
				})
				t.Logf("%s pool: %s", laneOfPool[pool], w.outcomes())
				w.check(t)
				w.checkTroubles(t)
			})
		})
	}
}

// newTroubledFleet adds four machines to the unequal ones. They ask less than all others, so that they win builds.
//
// A pool of 13 operators needs ten machines for a size, also while one seller rests and another has stopped. So the two
// smallest unequal machines are large here.
func newTroubledFleet(random *rand.Rand) []hardware {
	fleet := newFleet(random)
	for i := range fleet[:2] {
		fleet[i].processors, fleet[i].slots, fleet[i].memoryBytes = maxProcessors, 4, 16<<30
	}
	usual := hardware{processors: maxProcessors, slots: 4, memoryBytes: 16 << 30, speed: math.Sqrt(spread)}
	slow, small, far, stopping := usual, usual, usual, usual
	slow.trouble, far.trouble, stopping.trouble, small.trouble = tooSlow, slowLine, stops, littleMemory
	slow.speed /= 6
	small.memoryBytes = 1 << 30
	slow.rate, small.rate, far.rate, stopping.rate = 4_000, 4_400, 4_900, 5_400
	return append(fleet, slow, small, far, stopping)
}

func (w *week) sellerWith(t trouble) *seller {
	return w.sellers[slices.IndexFunc(w.sellers, func(s *seller) bool { return s.trouble == t })]
}

// playTroubles plays the days of a troubled week. The short week has one small burst.
func (w *week) playTroubles(random *rand.Rand) {
	longestMinutes, builds := []time.Duration{4, 1, 5, 4, 2, 5, 4}, burstBuilds
	if !longtest.Whole() {
		longestMinutes, builds = []time.Duration{1}, burstBuilds/4
	}
	w.setLinks(false)
	for day, minutes := range longestMinutes {
		if day > 0 {
			time.Sleep(troubledNight)
		}
		chores := newChores(random, fmt.Sprint("day", day+1), builds, minutes*time.Minute)
		heavy := w.newDir()
		writeFile(filepath.Join(heavy, "input"), string(mix([]byte{byte(day)}, heavyBytes)))
		for i := 0; i+1 < len(chores); i += 12 {
			chores[i].processors, chores[i].memoryBytes = 1, 512<<20
			chores[i+1].sources = heavy
		}
		outageAt := 3*time.Second + time.Duration(random.Int64N(int64(20*time.Second)))
		outage := troubledLease + time.Duration(random.Int64N(int64(90*time.Second)))
		var troubles sync.WaitGroup
		troubles.Go(func() {
			time.Sleep(outageAt)
			w.setLinks(true)
			time.Sleep(outage)
			w.setLinks(false)
		})
		troubles.Go(func() { w.stopInMidBuild(w.sellerWith(stops), outageAt+outage) })
		w.mishaps = append(w.mishaps, mishaps{})
		w.submit(chores)
		troubles.Wait()
		w.countLostStake()
	}
}

// setLinks cuts or mends the links between the sellers and the coordinator.
func (w *week) setLinks(cut bool) {
	for _, s := range w.sellers {
		line := weather{cut: cut}
		if s.trouble == slowLine {
			line.speed = 1_000_000 / 8
		}
		w.farm.net.set(link{s.host, w.farm.nodes[0].host}, line)
		w.farm.net.set(link{w.farm.nodes[0].host, s.host}, line)
	}
}

// stopInMidBuild stops a seller as soon as it runs a command, and starts it again. It waits for that command at most
// until a minute after the outage has ended.
func (w *week) stopInMidBuild(s *seller, outageEnds time.Duration) {
	giveUp := time.After(outageEnds + time.Minute)
	for {
		s.mu.Lock()
		busy, changed := s.demand > 0, s.changed
		s.mu.Unlock()
		if busy {
			break
		}
		select {
		case <-changed:
		case <-giveUp:
			return
		}
	}
	close(s.leave)
	<-s.ended
	w.boot(s)
	w.await("the stopped seller to return", func(state *raftfsm.State) bool { return !state.Presence(s.signer.ID).Gone })
	w.stopsInMidBuild++
}

// mishaps counts the builds of one day in which the slow seller has hit a limit, and those in which it was fined.
type mishaps struct{ limits, fines int }

// countMishaps adds a settled build to today's mishaps of the slow seller s.
func (w *week) countMishaps(s *seller, b *build.Build, fined bool) {
	today := &w.mishaps[len(w.mishaps)-1]
	if slices.ContainsFunc(b.Attempts, func(a build.Attempt) bool { return a.Worker == s.signer.ID && a.Opening.Summary.Status.ResourceLimit() }) {
		today.limits++
	}
	if fined {
		today.fines++
	}
}

// checkTroubles demands that a later day has on average at most half as many fines as the first. One small burst
// is too short for that, and for a check of the pay.
func (w *week) checkTroubles(t *testing.T) {
	t.Logf("limits and fines of the slow seller on each day: %v; a seller stops in mid-build %d times", w.mishaps, w.stopsInMidBuild)
	if w.stopsInMidBuild == 0 {
		t.Error("no seller has stopped in mid-build")
	}
	if !longtest.Whole() {
		return
	}
	w.checkPay(t)
	var later int
	for _, day := range w.mishaps[1:] {
		later += day.fines
	}
	if first := w.mishaps[0].fines; 2*later > first*(len(w.mishaps)-1) {
		t.Errorf("the slow seller is fined %d times on the first day, and %d times on the other days", first, later)
	}
}
