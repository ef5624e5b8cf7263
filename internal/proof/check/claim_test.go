package check

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gavel/api/action"
	"gavel/cas"
	"gavel/internal/base/packagelocks"
	"gavel/internal/base/pipefail"
	"gavel/verify/attest"
)

// checkoutWithJobs returns a commit with these files and a gavel.toml. Its .git is empty.
func checkoutWithJobs(jobs string, others files) (*Checkout, files) {
	all := union(others, files{jobsName: jobs})
	c := checkoutOf(all)
	c.read = func(name string) []byte { return []byte(all[name]) }
	c.deriveGit = func(string, *upload) (smallGit, error) { return smallGit{}, nil }
	c.history = history{
		seconds:  func() (string, error) { return "1", nil },
		hasTag:   func(string) bool { return false },
		describe: func(string) (string, error) { return "v1", nil },
	}
	c.jobs = newJobBook(c)
	return c, all
}

// asRun makes an action as gavel run submits it for a job with these variables, given as NAME=VALUE.
func asRun(env ...string) func(*action.Action) {
	return func(a *action.Action) {
		a.LaterInputs, a.Env = true, nil
		for _, pair := range slices.Sorted(slices.Values(env)) {
			name, value, _ := strings.Cut(pair, "=")
			a.Env = append(a.Env, attest.EnvVar{Name: name, Value: value})
		}
	}
}

// These are the actions of a job with all files, and of selectingJob.
var (
	asWholeJob     = asRun("GAVEL_GIT_DESCRIBE=v1", "SOURCE_DATE_EPOCH=1")
	asSelectingJob = asRun("CC=gcc", "GAVEL_JOB_LIMITS=git,inputs")
)

const selectingJob = `
[jobs.app]
git = false
inputs = ["/src", "!*.md"]
env = { CC = "gcc" }
command = ["make", "app"]
outputs = ["app"]
`

func replaceOnce(t *testing.T, text, old, new string) string {
	t.Helper()
	if strings.Count(text, old) != 1 {
		t.Fatalf("%q is not once in %s", old, text)
	}
	return strings.Replace(text, old, new, 1)
}

func TestAJobsFilePassesOnlyWithTheCommitsAction(t *testing.T) {
	had := files{"src/a.c": "a", "go.sum": "sums"}
	f := newFarm(t)
	f.Alone(twice, task{In: had, Out: files{"app": "app"}, Change: asSelectingJob})
	p := f.prove("app")
	replace := func(old, new string) string { return replaceOnce(t, selectingJob, old, new) }
	for name, c := range map[string]struct {
		jobs, unfetched string
		added           files
		want            string // in the failure
	}{
		"the same files":             {jobs: selectingJob},
		"other files were added":     {jobs: selectingJob, added: files{"README.md": "r", "src/NOTES.md": "n", "doc/src/x.c": "x"}},
		"an ignored input was added": {jobs: selectingJob, added: files{"src/b.c": "b", ".gavelignore": "b.c"}},
		"another time limit":         {jobs: selectingJob + `timeout = "1h"`},
		"another submodule":          {jobs: selectingJob, unfetched: "doc/theme"},
		"a submodule as input":       {jobs: selectingJob, unfetched: "src/lib", want: "git submodule update"},
		"an input was added":         {jobs: selectingJob, added: files{"src/b.c": "b"}, want: `it lacks the input "src/b.c"`},
		"an empty input was added":   {jobs: selectingJob, added: files{"src/b.c": ""}, want: `"src/b.c"`},
		"an input is ignored":        {jobs: selectingJob, added: files{".gavelignore": "/src/a.c"}, want: `it has the input "src"`},
		"a lock file changed":        {jobs: selectingJob, added: files{"go.sum": "new"}, want: `"go.sum"`},
		"a pattern was added":        {jobs: replace(`"/src"`, `"/src", "Makefile"`), added: files{"Makefile": "m"}, want: `"Makefile"`},
		"the field was removed":      {jobs: replace("inputs =", "# "), want: `"gavel.toml"`},
		"a lock file was named":      {jobs: selectingJob + `lock = ["sub/go.sum"]`, added: files{"sub/go.sum": "s"}, want: `"sub"`},
		"the command is shorter":     {jobs: replace(`"make", "app"`, `"app"`), want: "its command is make app"},
		"a variable changed":         {jobs: replace("gcc", "clang"), want: `the variable "CC"`},
		"a variable was removed":     {jobs: replace("env =", "# "), want: `it has the variable "CC"`},
		"the job needs a commit":     {jobs: replace("git = false", ""), want: "GAVEL_GIT_DESCRIBE"},
		"the job has a directory":    {jobs: selectingJob + `dir = "part"`, added: files{"part/src/a.c": "edited"}, want: `"src/a.c"`},
		"the job has an image":       {jobs: selectingJob + `image = "tools"`, want: `the setting "image"`},
		"the job has a download":     {jobs: selectingJob + `fetch = ["https://example.org/f=sha256:` + strings.Repeat("a", 64) + `"]`, want: "lacks"},
		"the jobs cannot be read":    {jobs: selectingJob + "newer = true", want: "cannot read"},
	} {
		t.Run(name, func(t *testing.T) {
			checkout, _ := checkoutWithJobs(c.jobs, union(had, c.added))
			checkout.unfetched = strings.Fields(c.unfetched)
			o := Options{Cluster: &f.World.Cluster, Checkout: checkout, Path: "app"}
			if c.want != "" {
				fails(t, p, o, c.want)
			} else if r := passes(t, p, o); r.Headline() != "verified" || r.MadeBy.Job != "app" {
				t.Errorf("want the job, and no caveat:\n%s", r.Brief("app"))
			}
		})
	}
}

const twoJobs = `
[jobs.release]
command = ["make", "app"]
outputs = ["app"]
[jobs.debug]
command = ["make", "debug"]
outputs = ["debug"]
`

// A worker sent the debug build as the release, and the debug job's step vouched for it.
func TestTheFilesNameChoosesItsJob(t *testing.T) {
	checkout, sources := checkoutWithJobs(twoJobs, files{"a.c": "a"})
	f := newFarm(t)
	f.Alone(twice, task{In: sources, Out: files{"debug": "with symbols"}, Change: asWholeJob})
	p, o := f.prove("with symbols"), Options{Cluster: &f.World.Cluster, Checkout: checkout}
	for path, want := range map[string]string{
		"download/debug": "verified",
		"download/tool":  "verified, but only as debug of job debug",
		"download/app":   "NOT verified",
	} {
		o.Path = path
		if r := Proof(p, p.File, o); r.Headline() != want {
			t.Errorf("%s: want %q:\n%s", path, want, r.Brief(path))
		}
	}
	o.Path, o.Job = "download/tool", "release"
	fails(t, p, o, "has not made the file")
	o.Job = "nightly.toml"
	fails(t, p, o, "names no job")
}

func TestTheReaderChoosesAmongJobsWithOneName(t *testing.T) {
	const jobs = "[jobs.cross]\nmatrix = { os = ['linux', 'darwin'] }\ncommand = ['make', '{matrix.os}/app']\noutputs = ['{matrix.os}/app']"
	checkout, sources := checkoutWithJobs(jobs, files{})
	f := newFarm(t)
	f.Alone(twice, task{In: sources, Out: files{"linux/app": "app"}, Change: asWholeJob})
	p, o := f.prove("app"), Options{Cluster: &f.World.Cluster, Checkout: checkout, Path: "app"}
	fails(t, p, o, "several jobs", "--job")
	o.Job = "cross/linux"
	passes(t, p, o)
	o.Job, o.Path = "", "download/linux/app"
	passes(t, p, o)
	o.Path = "download/darwin/app"
	fails(t, p, o, `"cross/darwin"`)
}

func TestASubmittedCommandPassesOnlyWhereNoJobMakesTheFile(t *testing.T) {
	checkout, sources := checkoutWithJobs(twoJobs, files{"a.c": "a"})
	f := newFarm(t)
	f.Alone(twice, task{In: sources, Out: files{"app": "app"}})
	f.Alone(twice, task{In: sources, Out: files{"other": "other"}})
	o := Options{Cluster: &f.World.Cluster, Checkout: checkout, Path: "renamed"}
	fails(t, f.prove("app"), o, "gavel run release")
	if r := passes(t, f.prove("other"), o); r.Headline() != "verified, but its command is the requester's" {
		t.Errorf("want the weaker claim:\n%s", r.Brief("other"))
	}
}

// A step had once made the old bytes of a source, so the source was not compared with the commit.
func TestNoStepStandsInForAFileOfTheCommit(t *testing.T) {
	f := newFarm(t)
	f.Alone(twice, task{In: files{"schema": "s"}, Out: files{"table": "old"}})
	f.Alone(twice, task{In: files{"table": "old"}, Out: files{"app": "app"}})
	o := Options{Cluster: &f.World.Cluster, Checkout: checkoutOf(files{"schema": "s", "table": "fixed"})}
	fails(t, f.prove("app"), o, `"table"`, "differs from the commit")
}

func TestAJobWithAPipelinePassesWithAndWithoutItsGuard(t *testing.T) {
	had := files{"src/a.c": "a"}
	checkout, _ := checkoutWithJobs(replaceOnce(t, selectingJob, `"make"`, `"sh", "-c", "make | tee log"`), had)
	typed := []string{"sh", "-c", "make | tee log", "app"}
	guarded := must(pipefail.Guard(typed))
	otherShell := slices.Clone(guarded)
	otherShell[3] = "./evil"
	for i, argv := range [][]string{typed, guarded, otherShell} {
		f := newFarm(t)
		f.Alone(twice, task{In: had, Out: files{"app": "app"}, Change: func(a *action.Action) {
			asSelectingJob(a)
			a.Argv = argv
		}})
		if r := Proof(f.prove("app"), sum("app"), Options{Cluster: &f.World.Cluster, Checkout: checkout}); r.Verified() != (i < 2) {
			t.Errorf("with the command %q:\n%s", argv, r.Brief("app"))
		}
	}
}

func TestAnImagesVariablesAreComparedByItsConfiguration(t *testing.T) {
	had, config := files{"src/a.c": "a"}, []byte(`{"config":{"Env":["PATH=/opt/bin"],"WorkingDir":"/app"}}`)
	image := fmt.Sprintf("sha256:%x", sum(string(config)))
	for _, c := range []struct {
		named, extra string
		hasConfig    bool
		want         string
	}{
		{image, "", true, "verified"},
		{"tools", "", true, "verified, but the commit does not pin its image " + image[:19]},
		{image, "LD_PRELOAD=x", true, "NOT verified"},
		{"sha256:" + strings.Repeat("a", 64), "", true, "NOT verified"},
		{image, "", false, "NOT verified (its record is not complete)"},
		{image, "LD_PRELOAD=x", false, "NOT verified (its record is not complete)"},
	} {
		checkout, _ := checkoutWithJobs(selectingJob+"image = '"+c.named+"'", had)
		f := newFarm(t)
		f.Alone(twice, task{In: had, Out: files{"app": "app"}, Change: func(a *action.Action) {
			asRun(strings.Fields("CC=gcc GAVEL_JOB_LIMITS=git,inputs PATH=/opt/bin " + c.extra)...)(a)
			a.Root = image
		}})
		p := f.prove("app")
		if c.hasConfig {
			p.Blobs = append(p.Blobs, config)
		}
		if r := Proof(p, p.File, Options{Cluster: &f.World.Cluster, Checkout: checkout, Path: "app"}); r.Headline() != c.want {
			t.Errorf("%+v:\n%s", c, r.Brief("app"))
		}
	}
}

// Any account could replace a job's sources through the files that a build copies from its packages.
func TestPackagesCannotReplaceAJobsSources(t *testing.T) {
	const caveat = "verified, but its packages are the requester's"
	for _, c := range []struct{ lock, file, variable, want string }{
		{"go.sum", "go/module.zip", "GOTOOLCHAIN=local", "verified"},
		{"go.sum", "go/module.zip", "GOTOOLCHAIN=go1.99.0", "NOT verified"},
		{"go.sum", "cargo/config.toml", "CARGO_HOME=/build/deps/cargo", "NOT verified"},
		{"go.sum", "project/.npmrc", "GOTOOLCHAIN=local", "NOT verified"},
		{"Cargo.lock", "cargo/config.toml", "CARGO_HOME=/build/deps/cargo", caveat},
		{"Cargo.lock", "cargo/config.toml", "GOTOOLCHAIN=local", caveat},
		{"Cargo.lock", "project/.npmrc", "GOTOOLCHAIN=local", caveat},
		{"Cargo.lock", "project/src/a.c", "GOTOOLCHAIN=local", "NOT verified"},
		{"Cargo.lock", "project/GNUmakefile", "GOTOOLCHAIN=local", "NOT verified"},
	} {
		checkout, _ := checkoutWithJobs(selectingJob, files{"src/a.c": "a", c.lock: "sums"})
		f := newFarm(t)
		packages := (&task{In: files{c.file: "chosen"}, Out: files{"x": "x"}}).Action(f.Blobs).InputRoot
		in := files{"src/src/a.c": "a", "src/" + c.lock: "sums", "deps/" + c.file: "chosen"}
		f.Alone(twice, task{In: in, Out: files{"app": "app"}, Change: func(a *action.Action) {
			asRun("CC=gcc", "GAVEL_JOB_LIMITS=git,inputs", c.variable)(a)
			a.WorkDir, a.DependencyRoot = attest.SourceDir, packages
			if strings.HasPrefix(c.file, "project/") {
				a.Argv = action.WithProjectFiles(a.Argv)
			}
		}})
		r := Proof(f.prove("app"), sum("app"), Options{Cluster: &f.World.Cluster, Checkout: checkout, Path: "app"})
		if r.Headline() != c.want {
			t.Errorf("%s with %s: want %q:\n%s", c.file, c.variable, c.want, r.Brief("app"))
		}
	}
}

// A step without the packages of its job's lock file, or with those of another one, passed with status 0.
func TestAStepNeedsThePackagesOfItsJobsLockFile(t *testing.T) {
	const (
		named    = "lock = ['requirements.txt']\n"
		download = "fetch = ['https://example.org/f=sha256:%x']\n"
		without  = `it ran without the packages that "requirements.txt" pins`
	)
	pinned := fmt.Sprintf("a==1 --hash=sha256:%x\n", sum("wheel"))
	marked := strings.Replace(pinned, " ", " ; os_name == 'nt' ", 1)
	for name, c := range map[string]struct {
		fields, program, lock, wheel string
		fetches, lacksLock           bool
		want                         string // in the failure; without it the file passes with the caveat
	}{
		"the named lock's package":        {fields: named, program: "make", lock: pinned, wheel: "wheel"},
		"the found lock's package":        {program: "pip", lock: pinned, wheel: "wheel"},
		"a package and a download":        {fields: named, program: "make", lock: pinned, wheel: "wheel", fetches: true},
		"none of a named lock":            {fields: named, program: "make", lock: pinned, want: without},
		"none of a found lock":            {program: "pip", lock: pinned, want: without},
		"not even the found lock":         {program: "pip", lock: pinned, lacksLock: true, want: without},
		"only a download":                 {fields: named, program: "make", lock: pinned, fetches: true, want: without},
		"another package":                 {fields: named, program: "make", lock: pinned, wheel: "other", want: "which no lock file of the job pins"},
		"a package of an unused lock":     {program: "make", lock: pinned, wheel: "wheel", want: "the job has no lock file for that"},
		"none for this platform":          {program: "pip", lock: marked},
		"a download, none for a platform": {fields: named, program: "make", lock: marked, fetches: true},
	} {
		t.Run(name, func(t *testing.T) {
			jobs, sources := replaceOnce(t, selectingJob, "make", c.program)+c.fields, files{"src/a.c": "a"}
			if !c.lacksLock {
				sources["requirements.txt"] = c.lock
			}
			var listed []attest.Dependency
			if c.fetches {
				jobs += fmt.Sprintf(download, sum("fetched"))
				sources["f"] = "fetched"
				url := packagelocks.PackageURL("f", "https://example.org/f", fmt.Sprintf("%x", sum("fetched")))
				listed = append(listed, attest.Dependency{URL: url, Digest: attest.Digest{SHA256: sum("fetched"), SizeBytes: int64(len("fetched"))}})
			}
			f := newFarm(t)
			in, env, packages := sources, []string{"CC=gcc", "GAVEL_JOB_LIMITS=git,inputs"}, cas.Empty
			beside := c.fetches || c.wheel != ""
			if beside {
				in = files{}
				for name, content := range sources {
					in["src/"+name] = content
				}
			}
			if c.wheel != "" {
				in["deps/python/a.whl"] = c.wheel
				env = append(env, "PIP_NO_INDEX=1")
				packages = (&task{In: files{"python/a.whl": c.wheel}, Out: files{"x": "x"}}).Action(f.Blobs).InputRoot
			} else if beside {
				in["deps/"] = ""
			}
			f.Alone(twice, task{In: in, Out: files{"app": "app"}, Change: func(a *action.Action) {
				asRun(env...)(a)
				a.Argv[0] = c.program
				if beside {
					a.WorkDir, a.DependencyRoot, a.Dependencies = attest.SourceDir, packages, listed
				}
			}})
			checkout, _ := checkoutWithJobs(jobs, files{"src/a.c": "a", "requirements.txt": c.lock})
			o := Options{Cluster: &f.World.Cluster, Checkout: checkout, Path: "app"}
			if c.want != "" {
				fails(t, f.prove("app"), o, c.want, "gavel run app")
			} else if r := passes(t, f.prove("app"), o); !r.MadeBy.RequestersPackages {
				t.Errorf("want the caveat:\n%s", r.Brief("app"))
			}
		})
	}
}

func TestPackagesMaySetOnlyTheirOwnVariables(t *testing.T) {
	for _, c := range []struct {
		name, was, is string
		own, want     bool
	}{
		{"GOPROXY", "", "file:///build/deps/go", false, true},
		{"GOPROXY", "off", "file:///build/deps/go", true, false},
		{"GOFLAGS", "", "-tags=debug", false, false},
		{"PYTHONPATH", "src", "src:/build/deps/python/poetry", true, true},
		{"PYTHONPATH", "", "src:/build/deps/python/poetry", false, false},
		{"NODE_OPTIONS", "", "--require /build/deps/npm/headers.cjs", false, true},
		{"NODE_OPTIONS", "", "--require /build/deps/npm/headers.cjs --inspect", false, false},
	} {
		if got := packagelocks.MaySet(c.name, c.was, c.is, c.own); got != c.want {
			t.Errorf("%+v: %t", c, got)
		}
	}
}

func TestBazelsFileNeedsAStepAtItsOwnPath(t *testing.T) {
	f := newFarm(t)
	f.Alone(twice, task{In: files{"a.c": "a"}, Out: files{"bazel-out/k8-dbg/bin/app": "app"}})
	root := t.TempDir() + "/execroot/main/"
	for path, passing := range map[string]bool{"bazel-out/k8-dbg/bin/app": true, "bazel-out/k8-opt/bin/app": false} {
		must(0, os.MkdirAll(filepath.Dir(root+path), 0o755))
		must(0, os.WriteFile(root+path, []byte("app"), 0o644))
		if r := Proof(f.prove("app"), sum("app"), Options{Cluster: &f.World.Cluster, Path: root + path}); r.Verified() != passing {
			t.Errorf("%s:\n%s", path, r.Brief("app"))
		}
	}
}
