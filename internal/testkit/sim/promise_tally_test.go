package sim

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"text/tabwriter"
)

// This file counts what the farms have tried, and says what a long run must have tried.

// cell counts some questions to one checker.
type cell struct {
	Asked int
	// Tried counts the questions about forged, wrong or unchecked bytes. In the others the farm had corrected the lie.
	Tried  int
	Passed int
}

func (c cell) plus(more cell) cell {
	return cell{c.Asked + more.Asked, c.Tried + more.Tried, c.Passed + more.Passed}
}

// tally is what one farm or many have tried.
type tally struct {
	Farm   string
	Cells  map[string]cell // by cellOf
	Trials []trial
	// Demands has the numbers that readers gave to --validators in the farms with a ring.
	Demands map[int]bool
	// Counts and Outvoted are how many printed counts and outvoted workers were compared with the truth.
	Counts, Outvoted int
	// Scenes is how many builds were given to all forms of a check. See promise_forms_test.go.
	Scenes int
	// Persistent liars have Forged so many of so many Steps, and the farm has left so many forgeries Uncorrected.
	Steps, Forged, Uncorrected int
	Longest                    int // the most steps of one farm
}

func newTally() *tally { return &tally{Cells: map[string]cell{}, Demands: map[int]bool{}} }

func cellOf(row any, c checker) string { return fmt.Sprint(row, "/", c) }

func (t *tally) count(row any, c checker, tried, passed bool) {
	one := cell{Asked: 1}
	if tried {
		one.Tried = 1
	}
	if passed {
		one.Passed = 1
	}
	t.Cells[cellOf(row, c)] = t.Cells[cellOf(row, c)].plus(one)
}

// demandRow names the questions of readers who demand some number of validators, about one kind of file.
type demandRow struct {
	validators int
	about      string
}

const (
	aboutHonest  = "an honest file"
	aboutFew     = "a forgery of N liars or fewer"
	aboutOneMore = "a forgery of N+1 liars"
)

var abouts = []string{aboutHonest, aboutFew, aboutOneMore}

func (r demandRow) String() string { return fmt.Sprintf("N=%d, %s", r.validators, r.about) }

// countDemand counts a question with --validators. A forgery counts only if nothing but the demand stands against it.
// An honest file that a limit of the checker has stopped is counted under that limit, because the demand is not the reason.
func (t *tally) countDemand(q question, c checker, is truth, excuse limit, passed bool) {
	if q.shape == shapeRing {
		t.Demands[q.demand] = true
	}
	forged := len(is.lucky) > 0
	switch {
	case len(is.faults) > 0:
	case forged && len(q.liars) <= q.demand:
		t.count(demandRow{q.demand, aboutFew}, c, true, passed)
	case forged && len(q.liars) == q.demand+1:
		t.count(demandRow{q.demand, aboutOneMore}, c, true, passed)
	case !forged && q.sound && !passed && excuse != noLimit:
		t.count(excuse, c, false, false)
	case !forged && q.sound:
		t.count(demandRow{q.demand, aboutHonest}, c, false, passed)
	}
}

func (t *tally) add(more *tally) {
	for key, n := range more.Cells {
		t.Cells[key] = t.Cells[key].plus(n)
	}
	t.Trials = append(t.Trials, more.Trials...)
	maps.Copy(t.Demands, more.Demands)
	t.Counts += more.Counts
	t.Scenes += more.Scenes
	t.Outvoted += more.Outvoted
	t.Steps += more.Steps
	t.Forged += more.Forged
	t.Uncorrected += more.Uncorrected
	t.Longest = max(t.Longest, more.Steps)
}

var (
	gates      = []checker{bySince, byInvocation, byGraph}
	ofAFile    = []checker{byRebuild, byFarm, byProof, byBundle, byBrowser}
	withDemand = []checker{byBuild, byBare} // only a reader with a demand asks these
	ofARelease = []checker{byFolder, byReleased}
	demanding  = slices.Concat(gates, ofAFile, withDemand, ofARelease)
	checkers   = slices.Concat(demanding, []checker{byAudit})
)

// reach lists the checkers that each lie can reach. A test leaves no file to check, a release has no local action, and
// a gate asks only the reader's own farm. Only a graph explains launchers, links and copies.
var reach = []struct {
	lies     []lie
	checkers []checker
}{
	{slices.Concat([]lie{noLie, forgeAlways, forgeOnce, replay, borrow, backDown, readAll}, narrowing), slices.Concat(gates, ofAFile, []checker{byFolder, byAudit})},
	{[]lie{passTest}, slices.Concat(gates, []checker{byAudit})},
	{[]lie{atNight, copying}, demanding},
	{[]lie{packPanel, persist}, slices.Concat(gates, ofAFile)},
	{[]lie{copyWarm}, slices.Concat(ofAFile, withDemand)},
	{[]lie{localRun, upload, dated, diskCache, runfile, newID}, slices.Concat(gates, ofAFile)},
	{append([]lie{forgedCode}, shippingLies...), []checker{byGraph}},
	{[]lie{warmCache}, slices.Concat(ofAFile, []checker{byAudit})},
	{[]lie{stranger}, []checker{byProof, byBundle, byBrowser, byFolder, byReleased, byAudit}},
	{[]lie{damage}, []checker{byBrowser, byAudit}},
}

// sceneRows are the kinds of question that the scenes count.
var sceneRows = []string{othersOutput, ownEarlier, loneLiar, lendersEvidence, fromCache, fromRule, laterCommit, partRemoved}

func (t *tally) String() string {
	var text strings.Builder
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	row := func(name any, of []checker, show func(cell) string) {
		fmt.Fprint(table, name)
		for _, c := range of {
			fmt.Fprint(table, "\t", show(t.Cells[cellOf(name, c)]))
		}
		fmt.Fprintln(table)
	}
	header := func(title string, of []checker) {
		fmt.Fprint(table, "\n", title, "\n")
		for _, c := range of {
			fmt.Fprint(table, "\t", c)
		}
		fmt.Fprintln(table)
	}
	header("How often each lie was tried, which means that it reached the checker uncorrected. The brackets have all questions.", checkers)
	for _, group := range reach {
		for _, l := range group.lies {
			row(l, checkers, func(n cell) string { return fmt.Sprintf("%d (%d)", n.Tried, n.Asked) })
		}
	}
	header("How often a check with --validators N has passed. The brackets have all questions.", demanding)
	for _, validators := range slices.Sorted(maps.Keys(t.Demands)) {
		for _, about := range abouts {
			row(demandRow{validators, about}, demanding, func(n cell) string { return fmt.Sprintf("%d (%d)", n.Passed, n.Asked) })
		}
	}
	header("How often such a check has refused an honest file for another reason than N.", demanding)
	for _, l := range limits {
		row(l, demanding, func(n cell) string { return fmt.Sprint(n.Asked) })
	}
	fmt.Fprint(table, "\nHow often a form of a check has passed in a scene. The brackets have all questions.\n")
	for _, name := range sceneRows {
		fmt.Fprint(table, "\t", name)
	}
	for _, f := range allForms {
		fmt.Fprint(table, "\n", f)
		for _, name := range sceneRows {
			n := t.Cells[cellOf(name, checker(f))]
			fmt.Fprintf(table, "\t%d (%d)", n.Passed, n.Asked)
		}
	}
	fmt.Fprintf(table, "\n\nAll forms of a check were compared in %d scenes.", t.Scenes)
	fmt.Fprintf(table, "\nThe test has compared %d printed counts and %d outvoted workers with the truth.\n", t.Counts, t.Outvoted)
	fmt.Fprintf(table, "Persistent liars have forged %d of %d steps, and %d of these reached the checkers. Their longest build had %d steps.", t.Forged, t.Steps, t.Uncorrected, t.Longest)
	must(0, table.Flush())
	return text.String()
}

// checkDemands checks that each checker has met all three kinds of file with each N of a ring. Even a short run must get so far.
func (t *tally) checkDemands(test *testing.T) {
	for validators := range t.Demands {
		for _, about := range abouts {
			liars := validators
			if about == aboutOneMore {
				liars++
			}
			for _, c := range demanding {
				// One liar cannot forge what a gate passes, and two cannot forge a release.
				impossible := about != aboutHonest && (liars < 2 && slices.Contains(gates, c) || liars < 3 && slices.Contains(ofARelease, c))
				if row := (demandRow{validators, about}); t.Cells[cellOf(row, c)].Asked == 0 && !impossible {
					test.Errorf("the checker %q was never asked with %v", c, row)
				}
			}
		}
	}
}

// leastTried is how often a long run must try each lie, and each checker. The farm corrects some lies before they reach
// some checkers, as it does nearly all forgeries before a release. So a single pair of lie and checker has no such limit.
const leastTried = 20

func (t *tally) checkCounts(test *testing.T) {
	ofChecker := map[checker]int{}
	for _, group := range reach {
		for _, l := range group.lies {
			tried := 0
			for _, c := range group.checkers {
				n := t.Cells[cellOf(l, c)]
				if n.Asked == 0 {
					test.Errorf("the checker %q was never asked about the lie %q: run longer", c, l)
				}
				tried += n.Tried
				ofChecker[c] += n.Tried
			}
			if tried < leastTried && l != noLie && l != persist { // persistent liars need luck
				test.Errorf("the lie %q has reached a checker uncorrected %d times, want %d: run longer", l, tried, leastTried)
			}
		}
	}
	for _, c := range checkers {
		if n := ofChecker[c]; n < leastTried {
			test.Errorf("the checker %q has met %d uncorrected lies, want %d: run longer", c, n, leastTried)
		}
		if n := t.Cells[cellOf(noLie, c)].Passed; n < leastTried && !slices.Contains(withDemand, c) {
			test.Errorf("the checker %q has passed %d honest builds, want %d: run longer", c, n, leastTried)
		}
	}
	for _, name := range sceneRows {
		if !slices.ContainsFunc(allForms, func(f form) bool { return t.Cells[cellOf(name, checker(f))].Asked > 0 }) {
			test.Errorf("no scene has asked a form about %q: run longer", name)
		}
	}
	if t.Outvoted < leastTried {
		test.Errorf("the gate has passed %d builds with an outvoted worker, want %d: run longer", t.Outvoted, leastTried)
	}
	if len(t.Demands) < mostDemanded {
		test.Errorf("rings have tried %d numbers of validators, want %d: run longer", len(t.Demands), mostDemanded)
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
	test.Logf("validators have judged %d forgeries. %d have passed by the luck of the draw, and the odds allow %.1f on average", len(t.Trials), passed, expected)
}
