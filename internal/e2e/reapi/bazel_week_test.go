package reapi

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"gavel/internal/farmdir/newfarm"
	"gavel/internal/testkit/cheat"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/longtest"
)

var weekSteps = flag.String("week-steps", "", "the kinds of the week's steps, separated by commas; by default the seed chooses them")

// The exit statuses of Bazel and of gavel bazel.
const (
	statusBuildFailed  = 1
	statusTestFailed   = 3
	statusNoTests      = 4
	statusInterrupted  = 8
	statusNotConfirmed = 80
	statusNoFarm       = 82
)

// week is one workspace in which a user runs gavel bazel after each step.
type week struct {
	*checkout
	random    *rand.Rand
	colleague string   // a key
	history   []commit // of the honest runs
	versions  int      // the last number that a file or a flag has got
	forgers   int      // the number of the last worker that has forged

	step   string // for messages
	counts struct{ runs, green, red, repaired, honestRed, greenWrong int }
}

// stepKind is one thing that happens in a week.
type stepKind struct {
	name string
	play func(*week)
	// quick says that CI has the time for it. once says that it uses a worker up.
	quick, once, needsBazel7 bool
}

var stepKinds = []stepKind{
	{name: "edit", play: (*week).editSource, quick: true},
	{name: "revert", play: (*week).revert, quick: true},
	{name: "branch", play: (*week).otherCommand, quick: true},
	{name: "dice", play: (*week).irreproducibleBranch},
	{name: "copt", play: changing(func(w *week) { w.copt = w.next() })},
	{name: "opt", play: changing(func(w *week) { w.opt = !w.opt })},
	{name: "config", play: changing(func(w *week) { w.config = !w.config })},
	{name: "starlark-flag", play: changing(func(w *week) { w.edition = w.next() }), quick: true},
	{name: "fixed-variable", play: changing(func(w *week) { w.colour = w.next() })},
	{name: "inherited-variable", play: (*week).inheritVariable},
	{name: "test-lines", play: (*week).addTestLines},
	{name: "tag-filter", play: (*week).filterTests, quick: true},
	{name: "minimal", play: (*week).downloadLittle},
	{name: "colleague", play: (*week).useColleaguesCache},
	{name: "failing-test", play: (*week).failTest, quick: true},
	{name: "clean", play: changing(func(w *week) { w.bazel("clean") }), quick: true},
	{name: "plain-build", play: func(w *week) { w.afterPlainRun("build") }, quick: true},
	{name: "plain-test", play: func(w *week) { w.afterPlainRun("test") }, quick: true},
	{name: "local-action", play: (*week).runLocalAction},
	{name: "edited-output", play: (*week).editOutput, quick: true},
	{name: "edited-runfiles", play: (*week).editRunfiles},
	{name: "forger", play: func(w *week) { w.meetForger() }, once: true},
	{name: "early-forger", play: func(w *week) { w.meetForger("--early") }, once: true},
	{name: "cached-variable", play: func(w *week) { w.cacheOlderResult("variables.txt", &w.colour) }, needsBazel7: true},
	{name: "cached-parameters", play: func(w *week) { w.cacheOlderResult("listing.txt", &w.edition) }, needsBazel7: true},
	{name: "cached-forgery", play: (*week).cacheForgery, needsBazel7: true},
	{name: "path-mapping", play: (*week).mapPaths, needsBazel7: true},
}

// The gate once needed an id, a query and a list of files, and each of these went wrong within a week. With gavel bazel no honest run is
// red, and no green run leaves a wrong file.
func TestAWeekOfGavelBazel(t *testing.T) {
	random := rand.New(rand.NewPCG(longtest.Seed(t), 0))
	steps := planWeek(t, random)
	workers := 3 // a builder and two validators
	for _, s := range steps {
		if s.once {
			workers++
		}
	}
	f := farmtest.New(t, "--private", "--early", "--workers", strconv.Itoa(workers), "--coordinators", "1")
	keys := f.Colleagues("team", "ann", "ben")
	w := &week{checkout: newCheckout(t, f, keys[0]), random: random, colleague: keys[1], step: "the first run"}
	defer func() { t.Logf("%d steps: %+v", len(steps), w.counts) }()
	w.honest()
	for i, s := range steps {
		w.step = fmt.Sprintf("step %d (%s)", i+1, s.name)
		w.options.command = []string{"test", "test", "build"}[random.IntN(3)]
		s.play(w)
	}
}

// planWeek chooses the steps. A whole week has each kind at least once.
func planWeek(t *testing.T, random *rand.Rand) (steps []stepKind) {
	if *weekSteps != "" {
		for name := range strings.SplitSeq(*weekSteps, ",") {
			at := slices.IndexFunc(stepKinds, func(k stepKind) bool { return k.name == name })
			if at < 0 {
				t.Fatalf("-week-steps: there is no kind %q", name)
			}
			steps = append(steps, stepKinds[at])
		}
		return steps
	}
	length, bazel7 := longtest.Runs(40, 3), isBazel7(t)
	steps = slices.DeleteFunc(slices.Clone(stepKinds), func(k stepKind) bool { return k.needsBazel7 && !bazel7 || !k.quick && !longtest.Whole() })
	for kinds := len(steps); len(steps) < length; {
		if k := steps[random.IntN(kinds)]; !k.once {
			steps = append(steps, k)
		}
	}
	random.Shuffle(len(steps), func(i, j int) { steps[i], steps[j] = steps[j], steps[i] })
	return steps[:length]
}

func (w *week) next() int {
	w.versions++
	return w.versions
}

// outcome is how a run of gavel bazel has ended.
type outcome struct {
	status int
	said   string
}

// repairing is what gavel bazel says when it has Bazel replace an output.
const repairing = "Bazel runs again"

// run runs gavel bazel on all targets. If the run is green, all files must be right. own are gavel's flags.
func (w *week) run(own []string, flags ...string) (o outcome) {
	w.t.Helper()
	args, began := slices.Concat(w.arguments(), flags, []string{"//..."}), time.Now()
	o.status, o.said = statusOf(w.t, w.gavel(own, args...))
	w.t.Logf("%s: %s: status %d after %.1f s, with %d repairs", w.step, strings.Join(slices.Concat(own, args), " "), o.status, time.Since(began).Seconds(), strings.Count(o.said, repairing))
	w.counts.runs++
	if strings.Contains(o.said, repairing) {
		w.counts.repaired++
	}
	if o.status != 0 {
		w.counts.red++
		return o
	}
	w.counts.green++
	if wrong := w.wrongFiles(); wrong != nil {
		w.counts.greenWrong++
		w.t.Errorf("%s: a green run leaves wrong files:\n%s\n%s", w.step, strings.Join(wrong, "\n"), o.said)
	}
	return o
}

// honest runs gavel bazel, which must be green.
func (w *week) honest(flags ...string) outcome {
	w.t.Helper()
	o := w.run(nil, flags...)
	w.history = append(w.history, w.commit)
	if o.status != 0 {
		w.counts.honestRed++
		w.t.Errorf("%s: an honest run ends with %d:\n%s", w.step, o.status, o.said)
		return o
	}
	tests := 3 // the manual test is only data
	if w.options.command == "build" {
		tests = 0
	} else if w.filter {
		tests = 2
	}
	w.expect(o, 0, "all results held (", fmt.Sprintf(" and %d tests, ", tests))
	return o
}

// expect wants an exit status, and some texts in what a run has printed.
func (w *week) expect(o outcome, status int, texts ...string) {
	w.t.Helper()
	if o.status != status || slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(o.said, text) }) {
		w.t.Errorf("%s: the run ends with %d, want %d and %q:\n%s", w.step, o.status, status, texts, o.said)
	}
}

// changing returns the step that runs gavel bazel after a change.
func changing(change func(*week)) func(*week) {
	return func(w *week) {
		change(w)
		w.honest()
	}
}

func (w *week) editSource() {
	sources := []*int{&w.answer, &w.tool, &w.words, &w.settings, &w.notes}
	*sources[w.random.IntN(len(sources))] = w.next()
	w.honest()
}

func (w *week) revert() {
	earlier := w.history[w.random.IntN(len(w.history))]
	if earlier == w.commit {
		w.editSource()
	}
	w.commit = earlier
	w.honest()
}

func (w *week) otherCommand() {
	was := w.branch
	w.branch = version("topic", w.next())
	w.honest()
	w.branch = was
	w.honest()
}

func (w *week) irreproducibleBranch() {
	w.dice = true
	w.expect(w.run(nil), statusNotConfirmed, "//:dice", "--accept //:dice")
	w.expect(w.run([]string{"--accept", "//:dice"}), 0, "accepted: //:dice")
	w.dice = false
	w.honest()
}

// inheritVariable ends with a run that differs from the one before only in gavel's environment.
func (w *week) inheritVariable() {
	if w.flavour == 0 {
		w.flavour = w.next()
		w.honest()
	}
	w.flavour = w.next()
	w.honest()
}

func (w *week) addTestLines() {
	w.options.command = "test"
	w.testLines = w.next()
	w.honest()
}

func (w *week) filterTests() {
	w.options.command = "test"
	w.notes = w.next()
	w.filter = true
	w.honest()
	w.filter = false
	w.honest()
}

func (w *week) downloadLittle() {
	w.minimal = true
	w.words = w.next()
	w.honest()
	w.honest() // Bazel has nothing to do
	w.minimal = false
	w.honest()
}

// useColleaguesCache lets a colleague build a commit first. bazel clean then stands for the other machine.
func (w *week) useColleaguesCache() {
	own := w.key
	w.key = w.colleague
	w.words = w.next()
	w.honest("--disk_cache=")
	w.bazel("clean")
	w.key = own
	w.expect(w.honest(), 0, "remote cache hit")
}

func (w *week) failTest() {
	w.options.command = "test"
	w.failing = true
	o := w.run(nil)
	w.expect(o, statusTestFailed, "//:sh_test", "FAILED")
	if strings.Contains(o.said, "all results held") {
		w.t.Errorf("%s: gavel passes a failed run:\n%s", w.step, o.said)
	}
	w.failing = false
	w.honest()
}

// afterPlainRun has Bazel build a commit without the farm, on a machine that spoils one output.
func (w *week) afterPlainRun(command string) {
	w.options.command = command
	w.notes = w.next()
	w.words = w.next()
	w.save()
	if err := os.WriteFile(w.secret, []byte("only on this machine\n"), 0o644); err != nil {
		w.t.Fatal(err)
	}
	plain := w.workspace.command(append(w.arguments(), "--spawn_strategy=local", "//...")...)
	plain.Env = append(os.Environ(), w.variable())
	status, said := statusOf(w.t, plain)
	if err := os.Remove(w.secret); err != nil || status != 0 || w.file("notes.txt") != "only on this machine\n" {
		w.t.Fatalf("%s: the plain run ends with %d (%v), and must spoil notes.txt:\n%s", w.step, status, err, said)
	}
	w.honest()
}

var advisedFlags = regexp.MustCompile(`give Bazel (--.*), and turn off`)

func (w *week) runLocalAction() {
	w.localNotes = true
	w.notes = w.next()
	o := w.run(nil)
	w.expect(o, statusNotConfirmed, "//:notes", "locally")
	if advice := advisedFlags.FindStringSubmatch(o.said); advice != nil {
		w.expect(w.run(nil, strings.Fields(advice[1])...), 0, "all results held")
	} else {
		w.t.Errorf("%s: the advice names no flag:\n%s", w.step, o.said)
	}
	w.localNotes = false
	w.honest()
}

func (w *week) editOutput() {
	outputs := []string{"package.txt", "notes.txt", "settings.txt", "app", "reader"}
	w.replace("bazel-bin/"+outputs[w.random.IntN(len(outputs))], "edited by hand\n")
	w.honest()
}

// editRunfiles replaces a runfile, and then deletes it. Bazel itself notices neither.
func (w *week) editRunfiles() {
	w.honest()
	w.replace("bazel-bin/"+readerData, "edited by hand\n")
	w.honest()
	if err := os.Remove(filepath.Join(w.dir, "bazel-bin", readerData)); err != nil {
		w.t.Fatal(err)
	}
	w.honest()
}

// meetForger runs new commits until a forger has built a part of one. Such a run may be red. After the forger has left, all is green.
func (w *week) meetForger(own ...string) {
	w.forgers++
	forger := newfarm.WorkerName(w.forgers)
	from := w.farm.LogEnd(forger)
	w.farm.Restart(func(s *newfarm.Settings) { s.Misbehave = map[int]string{w.forgers: cheat.Forge} })
	for tries := 0; !w.farm.Log(forger, from).Says("forges the result", ""); tries++ {
		if tries == 20 {
			w.t.Fatalf("%s: %s has built nothing", w.step, forger)
		}
		w.words, w.notes, w.edition = w.next(), w.next(), w.next()
		o := w.run(own)
		failed := own != nil && (o.status == statusBuildFailed || o.status == statusTestFailed) // Bazel has used an early forgery
		if o.status != 0 && o.status != statusNotConfirmed && !failed {
			w.t.Fatalf("%s: the run ends with %d:\n%s", w.step, o.status, o.said)
		}
	}
	w.farm.Restart(func(s *newfarm.Settings) { s.Misbehave = nil })
	w.honest()
}

// cacheOlderResult makes the disk cache answer with a result that the farm has made with another value of a flag.
func (w *week) cacheOlderResult(output string, value *int) {
	*value = w.next()
	w.honest()
	older := w.file(output)
	*value = w.next()
	w.honest()
	w.poisonDiskCache(output, older)
}

func (w *week) cacheForgery() {
	w.notes = w.next()
	w.honest()
	w.poisonDiskCache("notes.txt", version("x", w.notes)+"\n")
}

// poisonDiskCache gives an output another text of the same length in the disk cache. Bazel must then take it, and gavel must replace it.
func (w *week) poisonDiskCache(output, text string) {
	right, wrong := fmt.Appendf(nil, "%x", sha256.Sum256([]byte(w.file(output)))), fmt.Sprintf("%x", sha256.Sum256([]byte(text)))
	blob := filepath.Join(w.diskCache, "cas", wrong[:2], wrong)
	err := errors.Join(os.MkdirAll(filepath.Dir(blob), 0o755), os.RemoveAll(blob), os.WriteFile(blob, []byte(text), 0o644))
	for _, entry := range must(filepath.Glob(filepath.Join(w.diskCache, "ac", "*", "*")))(w.t) {
		if result := must(os.ReadFile(entry))(w.t); bytes.Contains(result, right) {
			err = errors.Join(err, os.Remove(entry), os.WriteFile(entry, bytes.ReplaceAll(result, right, []byte(wrong)), 0o644))
		}
	}
	if err != nil {
		w.t.Fatal(err)
	}
	w.bazel("clean")
	w.expect(w.honest(), 0, "disk cache hit", repairing, output)
}

func (w *week) mapPaths() {
	w.edition = w.next()
	w.expect(w.run(nil, "--experimental_output_paths=strip"), statusNotConfirmed, "//:listing", "path mapping", "--experimental_output_paths=off")
	w.honest()
}
