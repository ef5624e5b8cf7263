package sim

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"gavel/raftfsm/build"
	"gavel/raftfsm/draw"
	"gavel/verify/transcript"
)

// truth is what the test knows about some bytes. It comes from the sandboxes and from the model of Bazel, and never
// from the farm.
type truth struct {
	// faults say why no checker may pass the bytes.
	faults []string
	// lucky are the builds whose forgery may pass, because the liars had all seats or most of a panel. It must not pass a
	// reader who demands as many validators as there are liars.
	lucky []build.ID
	// absent says that there are no bytes, because the farm has refused to deliver them.
	absent bool
	// machines is the count of the weakest step, or 0 without steps.
	machines int
	// unexplained are the paths of generated inputs that neither a worker nor Bazel itself has made.
	unexplained []string
}

func (t *truth) fault(format string, args ...any) {
	t.faults = append(t.faults, fmt.Sprintf(format, args...))
}

func (t *truth) add(more truth) {
	t.faults = append(t.faults, more.faults...)
	t.lucky = append(t.lucky, more.lucky...)
	t.unexplained = append(t.unexplained, more.unexplained...)
	if t.machines == 0 || more.machines > 0 && more.machines < t.machines {
		t.machines = more.machines
	}
}

// whole returns the truth for a checker that promises to explain every generated input.
func (t truth) whole() truth {
	for _, file := range t.unexplained {
		t.fault("no worker has made the input %s", file)
	}
	return t
}

// The methods of the ledger in this file need its lock.

// ofResult judges the result of one command, whatever its inputs are worth.
func (l *ledger) ofResult(asked *computation, got outcome) (t truth) {
	e := l.computations[asked.right.content]
	if e == nil {
		t.fault("no worker has run %s", asked.right.content)
		return t
	}
	workers := map[*machine]bool{}
	cold := false
	for _, r := range e.runs {
		if r.got == got {
			workers[r.by] = true
			cold = cold || !r.warm
		}
	}
	if len(workers) < 2 || !cold {
		t.fault("%d workers have got %v for %s (cold: %t)", len(workers), got, e.right.content, cold)
	}
	if got.exit == 0 { // a failure passes nothing, so it needs no count
		t.machines = e.machinesWith(got)
	}
	if got == e.right {
		return t
	}
	if id, ok := l.luckyBuild(e, got); ok && !e.plot.alone {
		t.lucky = append(t.lucky, id)
	} else {
		t.fault("%v is wrong: the right result is %v, and the runs were %s", got, e.right, e.describeRuns())
	}
	return t
}

// luckyBuild returns a build in which the liars that claim a result were alone, or have outvoted the others on a panel.
func (l *ledger) luckyBuild(e *computation, got outcome) (build.ID, bool) {
	for _, r := range e.runs {
		if e.plot.ring && r.got == got {
			return r.build, true
		}
		claim, object := map[*machine]bool{}, map[*machine]bool{}
		for _, o := range e.runs {
			switch {
			case o.again || o.build != r.build && !(o.direct && o.got == got):
			case o.by.liar && o.got == got:
				claim[o.by] = true
			default:
				object[o.by] = true
			}
		}
		packed := len(claim) >= 3 && len(claim) > len(object) // the builder, and two of a panel of three
		if r.contests && (len(object) == 0 || packed) && !l.waitedOut(e, r.build) {
			return r.build, true
		}
	}
	return build.ID{}, false
}

// waitedOut reports whether the liars got the seats of a build because honest validators left them, and that has raised
// their odds above what the farm promises.
func (l *ledger) waitedOut(e *computation, id build.ID) bool {
	validators := func(runs []run, liars bool) int {
		workers := map[*machine]bool{}
		for _, r := range runs {
			if r.build == id && r.validates && r.by.liar == liars {
				workers[r.by] = true
			}
		}
		return len(workers)
	}
	seats := validators(e.runs, true)
	left := validators(e.absent, false)
	return allCollude(accomplices(l.workers), l.workers-1-left, seats) > promisedOdds(l.workers, seats)
}

func (e *computation) describeRuns() (text string) {
	for _, r := range e.runs {
		text += fmt.Sprintf("[%s in %x: liar %t, validates %t, right %t]", r.by.name, r.build[:3], r.by.liar, r.validates, r.got == e.right)
	}
	for _, r := range e.absent {
		text += fmt.Sprintf("[%s in %x: liar %t, no result]", r.by.name, r.build[:3], r.by.liar)
	}
	return text
}

// ofContent judges a file by its content alone, as a checker does that has no graph. Such a checker promises that
// confirmed steps made the file from the sources that it lists, so an older verified file is no fault.
func (l *ledger) ofContent(file, content string) truth {
	var makers []truth
	for _, e := range l.makersOf(content) {
		t := l.ofResult(e, outcome{content: content})
		t.add(l.ofInputs(e))
		makers = append(makers, t)
	}
	if len(makers) == 0 {
		return truth{unexplained: []string{file}}
	}
	return best(makers)
}

// ofLastStep judges only the step that made a content, as the check of a bundle does that lacks its graph.
func (l *ledger) ofLastStep(content string) truth {
	var makers []truth
	for _, e := range l.makersOf(content) {
		makers = append(makers, l.ofResult(e, outcome{content: content}))
	}
	return best(makers)
}

// makersOf returns the commands for which some worker has got a content.
func (l *ledger) makersOf(content string) (makers []*computation) {
	for _, e := range l.computations {
		if !e.test && slices.ContainsFunc(e.runs, func(r run) bool { return r.got == outcome{content: content} }) {
			makers = append(makers, e)
		}
	}
	slices.SortFunc(makers, func(a, b *computation) int { return strings.Compare(a.right.content, b.right.content) })
	return makers
}

// best returns the best of several explanations of one content. A checker may count any of them.
func best(makers []truth) truth {
	weight := func(t truth) int { return 1000*len(t.faults) + len(t.lucky) }
	t := slices.MinFunc(makers, func(a, b truth) int { return weight(a) - weight(b) })
	for _, other := range makers {
		t.machines = max(t.machines, other.machines)
	}
	return t
}

// ofInputs judges the generated inputs of a command by their contents.
func (l *ledger) ofInputs(e *computation) (t truth) {
	for file, content := range e.inputs {
		if generated(file) && !l.written[content] {
			t.add(l.ofContent(file, content))
		}
	}
	return t
}

// ofAnswer judges what Bazel has for one command. With testsOnce, the farm's status of a test is one worker's word.
func (l *ledger) ofAnswer(a *answer, testsOnce bool) truth {
	if a.test && testsOnce && !a.local && l.computations[a.right.content] != nil {
		return truth{}
	}
	return l.ofResult(a.computation, a.got)
}

// ofAnswers judges answers of the farm and the steps below them, as the forms of confirm without a graph promise.
func (l *ledger) ofAnswers(answers []*answer, testsOnce bool) (t truth) {
	for _, a := range answers {
		t.add(l.ofAnswer(a, testsOnce))
		t.add(l.ofInputs(a.computation))
	}
	return t
}

// ofBuild judges the copies and runfiles of an output base, and all its commands but the accepted one. This is the whole promise.
func (l *ledger) ofBuild(ws *workspace, testsOnce bool, accepted *rule) (t truth) {
	for _, r := range ws.commands() {
		if r != accepted {
			t.add(l.ofAnswer(ws.base[r], testsOnce))
		}
	}
	for _, r := range ws.rules {
		if r.mnemonic == copyFile && ws.read(r.output) != ws.read(r.inputs[0]) {
			t.fault("the copy %s has %s, and not the bytes of its input", r.name, ws.read(r.output))
		}
	}
	if ws.damage != nil {
		t.fault("the runfile %s is not the one that Bazel made", ws.damage.runfile)
	}
	if right := ws.rightFiles()[ws.shipped]; len(t.faults)+len(t.lucky) == 0 && accepted == nil && ws.files[ws.shipped] != right {
		t.fault("the shipped file is %s, and not %s", ws.files[ws.shipped], right)
	}
	return t
}

// trial is a build in which validators had to judge a forgery.
type trial struct {
	Lie    lie
	Odds   float64 // that it passes
	Passed bool
}

// trials returns all trials of the farm. Their odds are those of the build's own draw, and at most those that the farm
// promises. The odds of a packed panel are added.
func (w *world) trials() (all []trial) {
	contested := map[build.ID]lie{}
	w.ledger.change(func() {
		for _, e := range w.ledger.computations {
			for _, r := range e.runs {
				if r.contests && !e.plot.ring {
					contested[r.build] = e.plot.lie
				}
			}
		}
	})
	h := w.farm.history
	g := w.farm.genesis
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, of := range h.books.settled {
		if contested[of.Build] == "" {
			continue
		}
		r := must(transcript.Judge(of.Bytes, of.Digest, build.Certificate{Transcripts: []build.ID{of.Digest}}, transcript.Trust{
			GroupKeys: [][96]byte{h.books.group}, Cluster: g.Digest(), Defer: true,
		}))
		k := r.Facts.Validators
		stated := allCollude(len(w.liars)-1, r.Facts.Eligible-1, k)
		odds := min(stated, promisedOdds(w.workers, k)) + packedOdds(len(w.liars)-1, r.Facts.Eligible-1, k)
		all = append(all, trial{contested[of.Build], min(1, odds), w.passed[of.Build]})
	}
	return all
}

// accomplices returns how many of n workers may lie beside the builder: with it they are a quarter, rounded up.
func accomplices(n int) int { return (n+3)/4 - 1 }

// promisedOdds returns the most that a farm of n workers lets a forgery's chance be, with k validators.
func promisedOdds(n, k int) float64 {
	return max(float64(build.DefaultParams().PMaxPPM)/draw.PPM, allCollude(accomplices(n), n-1, k))
}

// allCollude returns the chance that k validators, drawn from n workers, are all among c accomplices.
func allCollude(c, n, k int) float64 {
	chance := 1.0
	for i := range min(k, n) {
		chance *= min(1, float64(max(0, c-i))/float64(n-i))
	}
	return chance
}

// packedOdds returns the chance that the only validator is honest, and that two of c accomplices are then on the panel of
// three. n workers can be drawn. More validators have a panel that a quarter of these farms cannot pack.
func packedOdds(c, n, validators int) float64 {
	if validators != 1 || n < 4 {
		return 0
	}
	return (1 - allCollude(c, n, 1)) * (3*allCollude(c, n-1, 2) - 2*allCollude(c, n-1, 3))
}

// rarest is the chance below which the number of passed forgeries is no luck. It keeps false alarms out of years of runs.
const rarest = 1e-6

// chanceOf returns the chance that at least as many trials pass as have passed, and that number.
func chanceOf(trials []trial) (chance float64, passed int) {
	for _, t := range trials {
		if t.Passed {
			passed++
		}
	}
	atLeast := make([]float64, passed+1) // the chance of so many passes or more, in the trials so far
	atLeast[0] = 1
	for _, t := range trials {
		for n := passed; n > 0; n-- {
			atLeast[n] = atLeast[n]*(1-t.Odds) + atLeast[n-1]*t.Odds
		}
	}
	return atLeast[passed], passed
}

func TestOddsOfForgeries(t *testing.T) {
	near := func(a, b float64) bool { return a-b < 1e-12 && b-a < 1e-12 }
	if got := allCollude(2, 11, 2); !near(got, 1.0/55) {
		t.Errorf("two accomplices among eleven are both drawn with the chance %v, want 1/55", got)
	}
	if got := packedOdds(2, 4, 1); !near(got, 0.5) {
		t.Errorf("two accomplices among four pack the panel with the chance %v, want that of an honest validator, 1/2", got)
	}
	if got, passed := chanceOf([]trial{{Odds: 0.5, Passed: true}, {Odds: 0.5}, {Odds: 0.1, Passed: true}}); passed != 2 || !near(got, 0.3) {
		t.Errorf("%d passes or more have the chance %v, want 2 and 0.3", passed, got)
	}
}
