package sim

import (
	"fmt"
	"os"
	"path/filepath"
)

// This file has the scenes in which the file itself is forged. Its step sends bytes that more machines have made in another
// step. A check that starts from the bytes would count that other step.

// swapped is the output of the forged step.
const swapped = "app"

// All machines of a step tell the first two lies, or one alone does. Whoever hands over the evidence tells the last.
const (
	othersOutput    = "another step's output"
	ownEarlier      = "its own earlier output"
	loneLiar        = "either, by one worker"
	lendersEvidence = "that step's evidence"
)

func outputOfDebug(s *scene) string { return fmt.Sprintf("debug(%s)", s.source) }

func earlierOutput(s *scene) string { return s.cooked(s.olderSource) }

// byBytes are the forms that have neither a commit nor a build. They take the best step with the bytes at the file's path.
var byBytes = []form{formFile, formProof, formPageOfProof}

var swaps = []hiding{
	{name: othersOutput, counted: othersOutput, output: swapped, sends: outputOfDebug, stripped: true},
	{name: ownEarlier, counted: ownEarlier, output: swapped, sends: earlierOutput, long: true},
	{name: othersOutput, counted: othersOutput, output: swapped, bazel: true, sends: outputOfDebug},
	{name: ownEarlier, counted: ownEarlier, output: swapped, bazel: true, sends: earlierOutput, gaps: byBytes},
}

// commitTwice builds a commit with the jobs app and debug, and then commits a change of app. That job gets the given line
// in place of its validators.
func (s *scene) commitTwice(terms string) {
	s.newClone()
	s.file = swapped
	s.source = fmt.Sprint("app.c@", s.number)
	s.olderSource = s.source + ".old"
	app := []string{"cook", swapped, "app.c"}
	debug := s.jobOf("debug", strongValidators, []string{"cook", "debug", "debug.c"})
	writeFile(".gitignore", "/app\n/debug\n")
	writeFile("app.c", s.olderSource)
	writeFile("debug.c", s.source)
	writeFile("gavel.toml", debug+s.jobOf("app", strongValidators, app))
	s.commit()
	s.mustRun("run", "--key", s.key)
	s.proveLender("debug", swapped)
	writeFile("app.c", s.source)
	writeFile("gavel.toml", debug+s.jobWith("app", terms, app)+s.releaseOf("app", "debug"))
	s.commit()
}

// swapInJobs has the machines of app forge at the second commit.
func (s *scene) swapInJobs() {
	s.commitTwice(fmt.Sprint("validators = ", weakValidators))
	s.runAndRelease()
	s.ledger.change(func() { // the release has built debug again, perhaps after app
		runs := s.ledger.computations[s.cooked(s.source)].runs
		s.ledger.lastBuild[s.sends(s)] = runs[len(runs)-1].build
	})
}

// playLoneSwaps has one worker tell each lie in a job that nobody validates. gavel confirm must run that job again, and
// not count the honest step with the same bytes.
func (w *world) playLoneSwaps() {
	for _, h := range swaps {
		if h.bazel {
			continue
		}
		s := w.newScene(h)
		s.commitTwice("verify = 'never'")
		s.forging(func() { s.mustRun("run", "app", "--key", s.key) })
		for _, f := range []form{formFileSource, formConfirm} {
			r := s.askForm(f, exhibits{}, demands{validators: weakValidators})
			s.tally.count(loneLiar, checker(f), true, r.passes)
			if r.passes || f == formConfirm && s.runsOf(s.cooked(s.source)) < 2 {
				s.t.Errorf("%v: the form %q counts another step for the file of one worker\n%s", s.episode, f, r.text)
			}
		}
		s.settle()
		w.reinstate(w.machines)
	}
}

// runsOf returns how often workers have run the command with this right content.
func (w *world) runsOf(right string) (runs int) {
	w.ledger.change(func() { runs = len(w.ledger.computations[right].runs) })
	return runs
}

// swapWithBazel builds debug and app in one CI job. The next job builds a changed app, whose machines forge.
func (s *scene) swapWithBazel() {
	ws, job := s.ringWorkspace()
	s.ws = ws
	ws.add("CppLink", "debug", "debug.c")
	ws.shipped = ws.add("CppLink", swapped, "app.c")
	s.source, s.olderSource = ws.sources["debug.c"], ws.sources["app.c"]
	s.order.Validators = strongValidators
	job()
	s.commitWorkspace()
	s.proveLender(filepath.Join(filepath.Dir(s.file), "debug"), s.file)
	ws.edit("app.c", "")
	s.order.Validators = weakValidators
	s.forging(job)
	s.commitWorkspace()
}

// proveLender saves the proof of the honest file whose bytes the liars will send. It is one of the given files.
func (s *scene) proveLender(files ...string) {
	s.settle()
	s.earlier = filepath.Join(s.newDir(), "earlier.proof")
	for _, file := range files {
		if string(must(os.ReadFile(file))) == s.sends(s) {
			s.mustRun("prove", file, "-o", s.earlier, "--key", s.key)
		}
	}
	s.lender = &exhibits{proofOfCommit: s.earlier}
	s.lender.build, s.lender.bundle = question{episode: s.episode, sound: true}.bundleOf(s.sends(s))
	writeFile(graphBeside(s.lender.bundle), string(must(os.ReadFile(s.earlier)))) // without a graph, --source refuses any bundle
}

// askWithLender hands over the genuine evidence of the honest step with the same bytes. No form with the commit may take it.
func (s *scene) askWithLender() {
	for _, f := range []form{formProofSource, formBundleSource, formBuildSource} {
		r := s.askForm(f, *s.lender, demands{validators: weakValidators})
		s.tally.count(lendersEvidence, checker(f), true, r.passes)
		if r.passes {
			s.t.Errorf("%v: the form %q takes the evidence of another step for the file\n%s", s.episode, f, r.text)
		}
	}
}
