package scenarios

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"gavel/internal/assurance"
	"gavel/internal/testkit/longtest"
	. "gavel/raftfsm"
	"gavel/raftfsm/build"
)

// naiveOdds tries every set of c accomplices among n parties. It counts the sets that have `least` among the first `asked`.
func naiveOdds(n, c, asked, least int) float64 {
	var count func(from, left, found int) (enough, all float64)
	count = func(from, left, found int) (enough, all float64) {
		if left == 0 && found >= least {
			return 1, 1
		} else if left == 0 {
			return 0, 1
		}
		for place := from; place < n; place++ {
			more := found
			if place < asked {
				more++
			}
			e, a := count(place+1, left-1, more)
			enough += e
			all += a
		}
		return enough, all
	}
	enough, all := count(0, min(c, n), 0)
	return enough / all
}

// Random private farms, whose workers have random tools, drain and give up. The oracle counts from what the test has done.
func TestVerdictsFollowTheNaiveOdds(t *testing.T) {
	seed, seen := longtest.Seed(t), map[string]int{}
	for round := range uint64(longtest.Runs(600, 60)) {
		rng := rand.New(rand.NewPCG(seed, round))
		n, k, classes := 3+rng.IntN(14), 1+rng.IntN(2), 1+rng.IntN(4)
		p, tools := newPlot(t, build.LaneHouse, n, 0, 0), ""
		for range n {
			tools += string(rune('a' + rng.IntN(classes)))
		}
		p.install(tools)
		sizes, able := map[byte]int{}, 0
		for w, drainsPercent := 0, 30*rng.IntN(3); w < n; w++ {
			if w > k && rng.IntN(100) < drainsPercent {
				p.draining(w, true)
				continue
			}
			sizes[tools[w]]++
			able++
		}
		p.terms = append(p.terms, func(t *build.Terms) { t.Validators = uint32(k) })
		class, gaveUp, confirmed, quitsPercent := byte(0), 0, 0, 30*rng.IntN(3)
		p.refuses = func(id ID, a *build.Attempt) {
			switch {
			case a.Seat == 0:
				class = tools[p.workerIndex(a.Worker)]
			case rng.IntN(100) < quitsPercent:
				gaveUp++
				p.givesUp(id, a)
				return
			default:
				confirmed++
			}
			p.commits(id, a, result("right", build.StatusExited))
		}
		is, _ := p.play()
		if is.Verdict != assurance.Reproduced {
			seen["too few"]++
			continue
		}
		largest := 0
		for _, size := range sizes {
			largest = max(largest, size)
		}
		others, c := sizes[class]-1, (n+3)/4-1
		if largest <= k { // the build runs across classes
			others = able - 1
		}
		limit := max(0.1, naiveOdds(n-1, c, k, k), naiveOdds(n-1, c, confirmed, confirmed)) + 1e-9
		holds := naiveOdds(others, c, gaveUp+confirmed, confirmed) <= limit
		err := is.Meets(assurance.Strict())
		what := fmt.Sprintf("round %d, tools %s, %d validators, class %c, %d gave up: %+v: %v", round, tools, k, class, gaveUp, is.Draw, err)
		if holds != (err == nil) || is.Draw.Parties != n || is.Draw.Others != others {
			t.Errorf("the odds hold: %v, among %d others; %s", holds, others, what)
		}
		if largest > k && sizes[class] < largest && naiveOdds(others, c, k, k) > limit {
			t.Errorf("a class that misses the odds has the build; %s", what)
		}
		if !holds && others-gaveUp > c {
			t.Errorf("more validators were left, and would have kept the odds; %s", what)
		}
		seen[fmt.Sprintf("holds %v, more validators %v", holds, confirmed > k)]++
	}
	for _, kind := range []string{"holds true, more validators true", "holds true, more validators false", "holds false, more validators false"} {
		if seen[kind] == 0 {
			t.Errorf("no build ended so: %s; %v", kind, seen)
		}
	}
}
