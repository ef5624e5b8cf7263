package sim

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"text/tabwriter"
	"time"

	"gavel/internal/testkit/part"
)

var (
	promiseFor  = flag.Duration("promise-for", 0, "how long TestPromise begins new farms; each lie must then reach each checker")
	promiseFarm = flag.Int64("promise-farm", -1, "the seed of the one farm that TestPromise tries")
)

// leastReached is how often a long run must bring each lie before each checker.
const leastReached = 20

// TestPromise tests that a strict check passes only bytes that other machines have confirmed, and passes every honest
// build. See "The test of the promise" in docs/CONTRIBUTING.md.
func TestPromise(t *testing.T) {
	if *here {
		tryFarm(t, uint64(*promiseFarm))
		return
	}
	part.Slow(t)
	began := time.Now()
	first := part.Seed(t) * shapes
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
				one := tryApart(t, seed)
				mu.Lock()
				sum.add(one)
				mu.Unlock()
			}
		})
	}
	farms.Wait()
	t.Logf("how often each lie reached each checker, and in brackets how often with wrong or unchecked bytes:\n%v", sum)
	sum.checkOdds(t)
	if *promiseFor > 0 && !t.Failed() {
		sum.checkCounts(t)
	}
}

// tallyMark begins the line in which a farm's process prints its tally.
const tallyMark = "tally: "

// tryApart tries a farm in a process of its own. See ranApart for why. The users' commands also need its variables
// and its working directory.
func tryApart(t *testing.T, seed uint64) *tally {
	c := exec.CommandContext(t.Context(), os.Args[0], "-test.run", "^TestPromise$", "-test.v", "-test.timeout", "10m", "-here", fmt.Sprint("-test.short=", testing.Short()), "-promise-farm", fmt.Sprint(seed))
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
		t.Errorf("farm %d (%s): %v\n%s\nto repeat it: go test ./internal/testkit/sim -short=%t -run TestPromise -promise-farm %[1]d", seed, one.Farm, err, rest, testing.Short())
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
	inBubble(t, func(t *testing.T, dir string) {
		inWorld(t, dir, seed, one, func(w *world) {
			w.playAll()
			one.Trials = w.trials()
			for _, finding := range w.farm.history.wrong() {
				t.Error(finding)
			}
		})
	})
}

// cell counts the questions to one checker about builds with one lie.
type cell struct {
	Reached int
	Wrong   int // the bytes were wrong or unchecked; in the others the farm had put the lie right
	Passed  int
}

// tally is what one farm or many have tried.
type tally struct {
	Farm   string
	Cells  map[string]cell // by cellOf
	Trials []trial
}

func newTally() *tally { return &tally{Cells: map[string]cell{}} }

func cellOf(l lie, c checker) string { return fmt.Sprint(l, "/", c) }

func (t *tally) count(l lie, c checker, wrong, passed bool) {
	n := t.Cells[cellOf(l, c)]
	n.Reached++
	if wrong {
		n.Wrong++
	}
	if passed {
		n.Passed++
	}
	t.Cells[cellOf(l, c)] = n
}

func (t *tally) add(more *tally) {
	for key, n := range more.Cells {
		had := t.Cells[key]
		t.Cells[key] = cell{had.Reached + n.Reached, had.Wrong + n.Wrong, had.Passed + n.Passed}
	}
	t.Trials = append(t.Trials, more.Trials...)
}

var (
	gates    = []checker{bySince, byInvocation, byGraph}
	ofAFile  = []checker{byRebuild, byFarm, byProof, byBundle, byBrowser}
	checkers = slices.Concat(gates, ofAFile, []checker{byFolder, byAudit})
)

// reach lists the checkers that each lie can reach. A test leaves no file to check, a release has no local action, and
// a gate asks only the reader's own farm.
var reach = []struct {
	lies     []lie
	checkers []checker
}{
	{slices.Concat([]lie{noLie, forgeAlways, forgeOnce, replay, backDown, readAll}, narrowing), checkers},
	{[]lie{passTest}, slices.Concat(gates, []checker{byAudit})},
	{[]lie{localRun, upload, dated, diskCache, newID}, slices.Concat(gates, ofAFile)},
	{[]lie{warmCache}, slices.Concat(ofAFile, []checker{byAudit})},
	{[]lie{stranger}, []checker{byProof, byBundle, byBrowser, byFolder, byAudit}},
	{[]lie{damage}, []checker{byBrowser, byAudit}},
}

func (t *tally) String() string {
	var text strings.Builder
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	fmt.Fprint(table, "lie")
	for _, c := range checkers {
		fmt.Fprint(table, "\t", c)
	}
	for _, group := range reach {
		for _, l := range group.lies {
			fmt.Fprint(table, "\n", l)
			for _, c := range checkers {
				n := t.Cells[cellOf(l, c)]
				if slices.Contains(group.checkers, c) {
					fmt.Fprintf(table, "\t%d (%d)", n.Reached, n.Wrong)
				} else {
					fmt.Fprint(table, "\t-")
				}
			}
		}
	}
	must(0, table.Flush())
	return text.String()
}

func (t *tally) checkCounts(test *testing.T) {
	for _, group := range reach {
		for _, l := range group.lies {
			for _, c := range group.checkers {
				if n := t.Cells[cellOf(l, c)].Reached; n < leastReached {
					test.Errorf("the lie %q has reached the checker %q %d times, want %d: run longer", l, c, n, leastReached)
				}
			}
		}
	}
	for _, c := range checkers {
		if n := t.Cells[cellOf(noLie, c)].Passed; n < leastReached {
			test.Errorf("the checker %q has passed %d honest builds, want %d: run longer", c, n, leastReached)
		}
	}
}

// checkOdds compares the forgeries that have passed with their odds, all together and for each lie.
func (t *tally) checkOdds(test *testing.T) {
	groups := map[lie][]trial{"any": t.Trials}
	expected := 0.0
	for _, one := range t.Trials {
		groups[one.Lie] = append(groups[one.Lie], one)
		expected += one.Odds
	}
	for l, trials := range groups {
		if chance, passed := chanceOf(trials); chance < rarest {
			test.Errorf("%d of %d forgeries with the lie %q have passed, and the odds give that a chance of %.2g", passed, len(trials), l, chance)
		}
	}
	_, passed := chanceOf(t.Trials)
	test.Logf("validators have judged %d forgeries. %d have passed because only liars were drawn, and the odds allow %.1f on average", len(t.Trials), passed, expected)
}
