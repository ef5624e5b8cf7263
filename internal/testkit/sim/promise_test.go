package sim

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"gavel/internal/testkit/longtest"
)

var (
	promiseFor   = flag.Duration("promise-for", 0, "how long TestPromise begins new farms; each lie and each checker must then be tried often enough")
	promiseFarm  = flag.Int64("promise-farm", -1, "the seed of the one farm that TestPromise tries")
	promiseSteps = flag.Int("promise-steps", fewSteps, "at how many steps the persistent liars of TestPromise try, in a few of their farms")
)

// Persistent liars have fewSteps, but in the first of every longEvery farms they have -promise-steps.
const (
	fewSteps  = 16
	longEvery = 12
)

// TestPromise tests that a strict check passes only bytes that other machines have confirmed, and passes every honest
// build. A reader who demands as many validators as there are liars must never be given a forgery.
// See "The test of the promise" in docs/CONTRIBUTING.md.
func TestPromise(t *testing.T) {
	if *here {
		tryFarm(t, uint64(*promiseFarm))
		return
	}
	longtest.Slow(t)
	began := time.Now()
	first := longtest.Seed(t) * shapes
	count := uint64(shapes)
	if *promiseFarm >= 0 {
		first = uint64(*promiseFarm)
		count = 1
	}
	var mu sync.Mutex // guards the next two
	sum := newTally()
	next := first
	take := func() (seed uint64, ok bool) {
		mu.Lock()
		defer mu.Unlock()
		seed = next
		next++
		return seed, !t.Failed() && (seed < first+count || time.Since(began) < *promiseFor)
	}
	var farms sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		farms.Go(func() {
			for seed, ok := take(); ok; seed, ok = take() {
				steps := fewSteps
				if (seed-first)/shapes%longEvery == 0 {
					steps = *promiseSteps
				}
				one := tryApart(t, seed, steps)
				mu.Lock()
				sum.add(one)
				mu.Unlock()
			}
		})
	}
	farms.Wait()
	t.Log(sum)
	sum.checkOdds(t)
	if !t.Failed() {
		sum.checkDemands(t)
	}
	if *promiseFor > 0 && !t.Failed() {
		sum.checkCounts(t)
	}
}

// tallyMark begins the line in which a farm's process prints its tally.
const tallyMark = "tally: "

// tryApart tries a farm in a process of its own. See ranApart for why. The users' commands also need its variables
// and its working directory.
func tryApart(t *testing.T, seed uint64, steps int) *tally {
	c := exec.CommandContext(t.Context(), os.Args[0], "-test.run", "^TestPromise$", "-test.v", "-test.timeout", "20m", "-here", fmt.Sprint("-test.short=", testing.Short()), "-promise-farm", fmt.Sprint(seed), "-promise-steps", fmt.Sprint(steps))
	c.Env = append(os.Environ(), "GOMAXPROCS=1") // other farms have the other processors
	out, err := c.CombinedOutput()
	one := newTally()
	rest := ""
	for line := range strings.Lines(string(out)) {
		if text, ok := strings.CutPrefix(line, tallyMark); ok {
			must(0, json.Unmarshal([]byte(text), one))
		} else {
			rest += line
		}
	}
	if err != nil {
		t.Errorf("farm %d (%s): %v\n%s\nto repeat it: go test ./internal/testkit/sim -short=%t -run TestPromise -promise-steps %d -promise-farm %[1]d", seed, one.Farm, err, rest, testing.Short(), steps)
		return one
	}
	if *promiseFarm >= 0 {
		t.Log(rest)
	}
	t.Logf("farm %d (%s): %.1f s of processor time", seed, one.Farm, (c.ProcessState.UserTime() + c.ProcessState.SystemTime()).Seconds())
	return one
}

func tryFarm(t *testing.T, seed uint64) {
	one := newTally()
	defer func() { fmt.Printf("%s%s\n", tallyMark, must(json.Marshal(one))) }()
	issuer := newIssuer(t)
	inBubble(t, func(t *testing.T, dir string) {
		inWorld(t, dir, seed, one, func(w *world) {
			w.issuer = issuer
			w.playAll()
			one.Trials = w.trials()
			for _, finding := range w.farm.history.wrong() {
				t.Error(finding)
			}
		})
	})
}
