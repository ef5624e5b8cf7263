package sim

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gavel/internal/proof/stepdemands"
	"gavel/internal/testkit/files"
	"gavel/raftfsm/build"
	"gavel/raftfsm/draw"
	"gavel/verify/attest"
	"gavel/verify/keys"
)

// This file has the lies that try to look like an input that needs no step. Each is told in a scene of two steps. All machines
// of the first step forge its output, and an honest second step with one more machine reads that output.

// These are the validators of the two steps. A release demands at least two.
const (
	weakValidators   = 2
	strongValidators = 3
)

// sceneOperators is how many operators a pool with prices needs for the second step: a builder, its validators and a panel of three.
// A smaller pool refuses the step.
const sceneOperators = 1 + strongValidators + 3

// hiding is one of these lies.
type hiding struct {
	name string
	// row is the exemption in which the lie tries to hide, or nil.
	row *stepdemands.Exemption
	// output is the path of the first step's output. With bazel it is below bazel-bin.
	output string
	bazel  bool
	// runfile says that the second step reads the output among a tool's runfiles.
	runfile bool
	// unpacks says that the right output is a directory with the files a and b.
	unpacks bool
	// committed says that the commit has an older file at the output's path.
	committed bool
	// sends returns the forged content. It is nil if the workers are honest.
	sends func(*scene) string
	// counted is the scene's column in the tally, or "".
	counted string
	// cached says that the jobs have inputs and git = false, and that a later commit gets their results from the cache.
	cached bool
	// ci says that each run is a CI job of one rule, with an account of its own.
	ci bool
	// stripped says that each part of the evidence is removed in turn. A short run does that only in a cached scene, whose proofs are small.
	stripped bool
	// long says that a short run leaves the lie out.
	long bool
	// thorough says that even a short run asks all forms.
	thorough bool
	// gaps has the forms that do not see the first step, and pass with a caveat. docs/SECURITY.md must list each such limit.
	gaps []form
	// removable says that a proof passes with --source although its author has removed the first step. That is a limit too.
	removable bool
}

// withoutCommit is the limit of the forms that cannot compare sources. The forged input may be a source.
var withoutCommit = []form{formFile, formProof, formBundle, formBundleOfRun, formBuild, formPageOfProof, formPageOfBundle}

func sending(content string) func(*scene) string { return func(*scene) string { return content } }

func copyOfInput(s *scene) string { return s.source }

var (
	honestJobs  = hiding{name: "no lie", output: "list", thorough: true, stripped: true}
	honestBazel = hiding{name: "no lie", output: "list", bazel: true, thorough: true, stripped: true}
)

var hidings = []hiding{
	honestJobs,
	{name: "an empty file", output: "list", sends: sending(""), thorough: true},
	{name: "a link", output: "list", sends: sending(linkMark + "list.c")},
	{name: "another mode", output: "list", sends: func(s *scene) string { return executableMark + s.right }},
	{name: "a directory that lacks a file", output: "list", unpacks: true, sends: func(s *scene) string { return directoryOf("a", "a of "+s.cooked(s.source)) }},
	{name: "a copy of an input", row: stepdemands.Source, output: "list", sends: copyOfInput},
	{name: "the commit's older file", row: stepdemands.Source, output: "list", committed: true, sends: sending(committedText), long: true, gaps: withoutCommit},
	{name: "a file of a repository", row: stepdemands.Git, output: "list", unpacks: true, sends: sending(directoryOf(".git/HEAD", "ref: refs/heads/main\n"))},
	{name: "a file among packages", row: stepdemands.Package, output: attest.DependenciesDir + "/list", sends: sending("forged package")},
	{name: "an empty directory", row: stepdemands.Directory, output: "list", unpacks: true, sends: sending(directoryOf())},
	{name: "another file at a pinned path", row: stepdemands.Pinned, output: "list", sends: sending("forged pin")},
	{name: "an older output", row: stepdemands.Uncompared, output: "list", sends: func(s *scene) string { return s.cooked(s.olderSource) }},
	{name: "Python's mark", row: stepdemands.RunfilesMark, output: "list.runfiles/__init__.py", sends: sending(""), long: true},

	honestBazel,
	{name: "an empty file", bazel: true, output: "list", sends: sending("")},
	{name: "an empty runfile", bazel: true, output: "list", runfile: true, sends: sending(""), long: true},
	{name: "a copy of an input", row: stepdemands.Source, bazel: true, output: "list", sends: copyOfInput, removable: true},
	{name: "a file of arguments", row: stepdemands.Tool, bazel: true, output: "list.params", sends: sending("--forged"), removable: true},
	{name: "Bazel's mark", row: stepdemands.RunfilesMark, bazel: true, output: ".runfile", runfile: true, sends: sending(""), removable: true, long: true},
	{name: "Python's mark", row: stepdemands.RunfilesMark, bazel: true, output: "__init__.py", runfile: true, sends: sending(""), removable: true},
}

const committedText = "the list of last year"

func TestEachExemptionHasALieThatHidesInIt(t *testing.T) {
	for _, row := range stepdemands.Exemptions {
		if !slices.ContainsFunc(hidings, func(h hiding) bool { return h.row == row && h.sends != nil && !h.long }) {
			t.Errorf("no lie of a short run tries to hide in %q: add one to hidings", row.Input)
		}
	}
}

// scene is a project of two steps, and the evidence of its file.
type scene struct {
	*episode
	hiding
	source, olderSource string // the input of the first step, today and in an earlier commit
	right               string // the honest output of the first step
	file                string // the output of the second step
	// earlier is the proof of a verified build that has made the forged content too, or "".
	earlier string
	lender  *exhibits  // the evidence of that build, if the file itself is forged
	folder  string     // of the release, if there is one
	saved   string     // the directory of gavel run --proofs
	ws      *workspace // nil without Bazel
}

// isBrief reports whether a short run asks only a few forms, and only with the demand that must stop the lie.
func (s *scene) isBrief() bool { return testing.Short() && !s.thorough }

func (s *scene) cooked(source string) string { return fmt.Sprintf("%s(%s)", s.output, source) }

func (w *world) playScenes(all []hiding) {
	for _, h := range all {
		if !h.long || !testing.Short() {
			w.playScene(h)
		}
	}
}

func (w *world) newScene(h hiding) *scene {
	w.episodes++
	e := &episode{world: w, number: w.episodes, lie: hide, sharp: true, plot: &plot{lie: hide, ring: true, only: h.output, older: map[string]string{}}}
	e.story = []string{h.name, h.output, fmt.Sprintf("Bazel %t", h.bazel)}
	e.order = build.StandingOrder{Pool: w.pool, SamplePPM: draw.PPM}
	w.ledger.change(func() { w.ledger.now = e.plot })
	return &scene{episode: e, hiding: h}
}

func (w *world) playScene(h hiding) {
	s := w.newScene(h)
	switch {
	case h.bazel && h.output == swapped:
		s.swapWithBazel()
	case h.bazel:
		s.buildWithBazel()
	case h.output == swapped:
		s.swapInJobs()
	case h.cached:
		s.buildCached()
	default:
		s.buildJobs()
	}
	s.settle()
	s.askAllForms()
	w.tally.Scenes++
	w.t.Log(s.episode)
}

// forging calls build while each machine that is drawn for the first step sends the forgery.
func (s *scene) forging(build func()) {
	if s.sends == nil {
		build()
		return
	}
	s.ledger.change(func() {
		s.plot.sends = s.sends(s)
		for _, m := range s.machines {
			m.liar = true
		}
	})
	s.act(true)
	build()
	s.settle()
	s.act(false)
	s.ledger.change(func() {
		for _, m := range s.machines {
			m.liar = slices.Contains(s.liars, m)
		}
	})
	if !s.wasTold() {
		s.find("%v: no worker has told the lie", s.episode)
	}
}

func (s *scene) commit() {
	files.GitIn(s.t, ".", "add", "-A")
	files.GitIn(s.t, ".", "commit", "-qm", "change")
}

// newClone gives a new account an empty repository, and makes that the working directory.
func (s *scene) newClone() {
	_, account := s.newAccount()
	s.key = s.keyOf(account)
	s.keys = []string{s.key}
	must(0, os.Chdir(s.newDir()))
	files.GitIn(s.t, ".", "init", "-q")
}

// buildJobs builds a project with gavel run, and releases it.
func (s *scene) buildJobs() {
	s.newClone()
	s.source = fmt.Sprint("list.c@", s.number)
	s.olderSource = s.source + ".old"
	command := "cook"
	if s.unpacks {
		command = "unpack"
	}
	argv := []string{command, s.output, "list.c"}
	s.right = must(evaluate(argv, "", func(string) (string, error) { return s.source, nil })).right.content
	writeFile(".gitignore", "/app\n")
	writeFile("empty.txt", "")
	if s.sends != nil && (!s.isBrief() || s.row == nil || s.row == stepdemands.Uncompared) {
		s.buildEarlier(argv)
	}
	if s.committed {
		writeFile(s.output, committedText)
	} else {
		writeFile(".gitignore", "/app\n/"+s.output+"\n")
	}
	writeFile("list.c", s.source)
	writeFile("app.c", fmt.Sprint("app.c@", s.number))
	writeFile("gavel.toml", s.jobOf("list", weakValidators, argv)+s.jobOf("app", strongValidators, []string{"cook", "app", "app.c", s.output})+"needs = ['list']\n"+
		s.releaseOf("app"))
	s.commit()
	s.runAndRelease()
}

func (s *scene) releaseOf(jobs ...string) string {
	return fmt.Sprintf("[release]\njobs = ['%s']\nfarm = '%s'\naccount = '%x'\n", strings.Join(jobs, "', '"), s.cluster(), must(keys.Load(s.ctx, s.key)).ID)
}

// runAndRelease builds the commit while the liars forge. A brief scene has no release.
func (s *scene) runAndRelease() {
	s.file = "app"
	s.saved = s.newDir()
	s.folder = filepath.Join(s.newDir(), "v1")
	s.forging(func() {
		if s.isBrief() {
			s.mustRun("run", "--key", s.key)
			return
		}
		files.GitIn(s.t, ".", "tag", "v1")
		s.mustRun("release", "v1", "--key", s.key, "-o", s.folder)
		s.mustRun("run", "--key", s.key, "--proofs", s.saved)
	})
}

func (s *scene) jobOf(name string, validators int, argv []string) string {
	return s.jobWith(name, fmt.Sprint("validators = ", validators), argv)
}

func (s *scene) jobWith(name, terms string, argv []string) string {
	return fmt.Sprintf("[jobs.%s]\ncommand = ['%s']\noutputs = '%s'\npool = '%s'\n%s\n", name, strings.Join(argv, "', '"), argv[1], s.pool, terms)
}

// buildEarlier has many machines make an honest result behind which the forgery can hide, in an earlier commit. That is the right
// output if the forgery has its bytes or some of its files. Otherwise it is the forged content, at another path.
func (s *scene) buildEarlier(argv []string) {
	forgery := s.sends(s)
	writeFile("list.c", s.source)
	switch {
	case s.row == stepdemands.Uncompared:
		writeFile("list.c", s.olderSource)
	case !s.unpacks && !strings.HasPrefix(forgery, executableMark):
		writeFile("other.c", forgery)
		argv = []string{"emit", "other", "other.c"}
	}
	writeFile("gavel.toml", s.jobOf("earlier", strongValidators, argv))
	s.commit()
	s.mustRun("run", "--key", s.key)
	s.settle()
	made := argv[1]
	if s.unpacks {
		made += "/a"
	}
	if info := must(os.Lstat(made)); info.Mode().IsRegular() && info.Size() > 0 { // only such a file has a proof
		s.earlier = filepath.Join(s.newDir(), "earlier.proof")
		s.gavel("prove", made, "-o", s.earlier, "--key", s.key)
	}
	must(0, os.RemoveAll(argv[1]))
	must(0, os.RemoveAll("other.c"))
}

// buildWithBazel builds the two steps in two CI jobs. The user knows only the id of the second job.
func (s *scene) buildWithBazel() {
	ws, job := s.ringWorkspace()
	s.ws = ws
	s.order.Validators = strongValidators
	var tool string
	if s.runfile {
		tool = ws.add("CppLink", "gen", "gen.c")
		job()
	}
	list := ws.add("Genrule", s.output, "list.c")
	s.source = ws.sources["list.c"]
	s.order.Validators = weakValidators
	s.forging(job)
	if s.runfile {
		addApp(ws.project, tool, list)
	} else {
		ws.shipped = ws.add("CppLink", "app", "app.c", list)
	}
	s.order.Validators = strongValidators
	job()
	s.commitWorkspace()
}

// commitWorkspace writes Bazel's workspace as a clone, and makes that the working directory.
func (s *scene) commitWorkspace() {
	must(0, os.Chdir(s.ws.materialise(s.newDir(), false)))
	files.GitIn(s.t, ".", "init", "-q")
	writeFile(".gitignore", "/bazel-*\n")
	s.commit()
	s.file = s.ws.shippedPath()
}
