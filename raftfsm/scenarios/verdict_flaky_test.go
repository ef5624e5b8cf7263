package scenarios

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"

	"gavel/internal/testkit/longtest"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// A requester's command decides by chance how it ends. Everybody is honest and runs
// what it is given. Where first results differ and the panel happens to agree by two
// thirds, all whose chance fell otherwise are slashed.
//
// Here the command makes its output or does not. Exit codes 0 and 1 are the same to the
// rules: two results that differ in shape, neither of which hit a limit.
//
// Honest workers must keep their stakes. A build that repeats itself on
// every machine by luck cannot be told from a forged one, so one build in twenty may do
// harm.
func TestRandomExitSparesHonestWorkers(t *testing.T) {
	longtest.Slow(t)
	for _, percent := range []int{50, 25} { // a coin, and about what does the most harm
		t.Run(fmt.Sprintf("%d %% fail", percent), func(t *testing.T) { randomExits(t, percent) })
	}
}

func randomExits(t *testing.T, percent int) {
	const plays = 400
	f := newFarm(t, farmOptions{lane: build.LaneSpot, workers: 16, replicas: 1, drop: 1_000_000 * credit, stake: 100_000 * credit, seed: 1})
	chance := rand.New(rand.NewPCG(1, uint64(percent)))
	money := f.balance(build.AccountID(f.requesters[0]))
	ends := map[build.State]int{}
	harmed, slashes := 0, 0
	var lost escrow.Credits
	for range plays {
		id := f.submit(0, f.terms(build.LaneSpot))
		f.auctioned(id, prices(16)...)
		f.run(id, func(int, *build.Attempt) (string, build.Status) {
			if chance.IntN(100) < percent {
				return "", build.StatusMissingOutput
			}
			return "right", build.StatusExited
		})
		if f.build(id).State.Delivering() {
			f.deliver(id)
		}
		b, n := f.build(id), 0
		for i := range b.Attempts {
			if b.Attempts[i].Slashed {
				n++
				lost += b.Stake
			}
		}
		ends[b.Verdict]++
		slashes += n
		if n > 0 {
			harmed++
		}
	}
	f.same()
	const p = 0.05
	maximum := int(plays*p + 3*math.Sqrt(plays*p*(1-p))) // three standard deviations of sampling error
	if harmed > maximum {
		t.Errorf("%d of %d builds had honest workers slashed, want at most %d: %d slashes, %v credits in all; the requester paid %v a build; verdicts %v",
			harmed, plays, maximum, slashes, lost, f.left(0, money)/plays, ends)
	}
}
