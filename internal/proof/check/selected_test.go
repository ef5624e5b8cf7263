package check

import (
	"slices"
	"strings"
	"testing"

	"gavel/api/action"
	"gavel/internal/base/pipefail"
	"gavel/internal/proof/lineage"
	"gavel/verify/attest"
)

const selectingJob = `
[jobs.app]
git = false
inputs = ["/src", "!*.md"]
env = { CC = "gcc" }
command = ["make", "app"]
outputs = ["app"]
`

func withCC(a *action.Action) { a.Env = []attest.EnvVar{{Name: "CC", Value: "gcc"}} }

func TestAJobWithInputsMustHaveHadExactlyThose(t *testing.T) {
	had := files{"src/a.c": "a", "go.sum": "sums"}
	f := newFarm(t)
	f.Alone(twice, task{In: had, Out: files{"app": "app"}, Change: withCC})
	p := f.prove("app")
	replace := func(old, new string) string { return replaceOnce(t, selectingJob, old, new) }
	for name, c := range map[string]struct {
		jobs  string
		added files
		want  string // in the failure
	}{
		"the same files":              {jobs: selectingJob},
		"other files were added":      {jobs: selectingJob, added: files{"README.md": "r", "src/NOTES.md": "n", "doc/src/x.c": "x"}},
		"an ignored input was added":  {jobs: selectingJob, added: files{"src/b.c": "b", ".gavelignore": "b.c"}},
		"an input was added":          {jobs: selectingJob, added: files{"src/b.c": "b"}, want: `lacks 1 file that job "app" of the commit reads: "src/b.c"`},
		"an empty input was added":    {jobs: selectingJob, added: files{"src/b.c": ""}, want: `"src/b.c"`},
		"a pattern was added":         {jobs: replace(`"/src"`, `"/src", "Makefile"`), added: files{"Makefile": "m"}, want: `"Makefile"`},
		"a pattern was removed":       {jobs: replace(`"/src"`, `"/none"`), want: `had 1 file that job "app" of the commit does not read: "src/a.c"`},
		"the field was removed":       {jobs: replace("inputs =", "# "), want: `"gavel.toml"`},
		"a lock file was named":       {jobs: selectingJob + `lock = ["sub/go.sum"]`, added: files{"sub/go.sum": "s"}, want: `"sub/go.sum"`},
		"the command changed as well": {jobs: replace(`"make", "app"`, `"make", "app", "b"`), added: files{"src/b.c": "b"}, want: "has another command"},
		"the command is shorter":      {jobs: replace(`"make", "app"`, `"app"`), want: "has another command"},
		"a variable changed":          {jobs: replace("gcc", "clang"), want: `the variable "CC"`},
		"the jobs cannot be read":     {jobs: selectingJob + "newer = true", added: files{"src/b.c": "b"}, want: "cannot read"},
	} {
		t.Run(name, func(t *testing.T) {
			checkout, _ := checkoutWithJobs(c.jobs, union(had, c.added))
			o := Options{Cluster: &f.World.Cluster, Checkout: checkout, Bar: strict}
			if c.want == "" {
				passes(t, p, o)
			} else {
				fails(t, p, o, c.want)
			}
		})
	}
}

func TestAJobWithInputsPassesWithAMarkerOrTheWholeCommit(t *testing.T) {
	jobs := replaceOnce(t, selectingJob, `"/src"`, `"/src", ".gitignore"`)
	checkout, all := checkoutWithJobs(jobs, files{"src/a.c": "a", ".gitignore": "app", "README.md": "r"})
	f := newFarm(t)
	f.Alone(twice, task{In: files{"src/a.c": "a", ".gitignore": "app"}, Out: files{"app": "selected"}, Change: withCC})
	f.Alone(twice, task{In: all, Out: files{"app": "released"}, Change: withCC})
	for _, file := range []string{"selected", "released"} {
		passes(t, f.prove(file), Options{Cluster: &f.World.Cluster, Checkout: checkout, Bar: strict})
	}
}

// The step's files also lie in another directory, which no job guards.
func TestAStepIsComparedWithItsJobsDirectory(t *testing.T) {
	f := newFarm(t)
	f.Alone(twice, task{In: files{"src/a.c": "a"}, Out: files{"app": "app"}, Change: withCC})
	for want, part := range map[string]files{
		`"part/src/b.c"`:          {"part/src/a.c": "a", "part/src/b.c": "b"},
		"differs from the commit": {"part/src/a.c": "edited"},
	} {
		checkout, _ := checkoutWithJobs(selectingJob+`dir = "part"`, union(part, files{"src/a.c": "a"}))
		fails(t, f.prove("app"), Options{Cluster: &f.World.Cluster, Checkout: checkout, Bar: lax}, want)
	}
}

// The job has its whole directory, but neither the commit nor gavel.toml.
func TestAJobWithoutACommitMustHaveHadItsCommand(t *testing.T) {
	jobs := replaceOnce(t, selectingJob, "inputs =", `dir = "part" #`)
	f := newFarm(t)
	f.Alone(twice, task{In: files{"a.c": "a"}, Out: files{"app": "app"}, Change: withCC})
	under := func(jobs string) Options {
		checkout, _ := checkoutWithJobs(jobs, files{"part/a.c": "a"})
		return Options{Cluster: &f.World.Cluster, Checkout: checkout, Bar: lax}
	}
	passes(t, f.prove("app"), under(jobs))
	fails(t, f.prove("app"), under(replaceOnce(t, jobs, `"make"`, `"ninja"`)), "has another command")
	fails(t, f.prove("app"), under(replaceOnce(t, jobs, "gcc", "clang")), `"CC"`)
}

// The step had a gavel.toml, but not the one that defines its job. Its old command passed.
func TestOnlyAJobsOwnFileSparesTheComparisonOfItsCommand(t *testing.T) {
	const inner = "[jobs.other]\ncommand = 'true'"
	jobs := replaceOnce(t, selectingJob, "inputs =", `dir = "part" #`)
	f := newFarm(t)
	f.Alone(twice, task{In: files{"a.c": "a", "gavel.toml": inner}, Out: files{"app": "app"}, Change: withCC})
	under := func(jobs string) Options {
		checkout, _ := checkoutWithJobs(jobs, files{"part/a.c": "a", "part/gavel.toml": inner})
		return Options{Cluster: &f.World.Cluster, Checkout: checkout, Bar: lax}
	}
	passes(t, f.prove("app"), under(jobs))
	fails(t, f.prove("app"), under(replaceOnce(t, jobs, `"make"`, `"ninja"`)), "has another command")
}

func TestAFileOfTheCommitDoesNotPassAsADownload(t *testing.T) {
	checkout, _ := checkoutWithJobs(selectingJob, files{"src/a.c": "a", "debug.c": "debug"})
	source := lineage.File{Path: "src/a.c", Digest: lineage.Digest{SHA256: lineage.Sum{1}}}
	for name, outdated := range map[string]bool{"debug.c": true, "fetched.c": false} {
		extra := lineage.File{Path: name, Digest: lineage.Digest{SHA256: lineage.Sum{2}}}
		r := &lineage.Recipe{Argv: []string{"make", "app"}, Outputs: []string{"app"}, Env: []attest.EnvVar{{Name: "CC", Value: "gcc"}}}
		r.Packages = append(r.Packages, attest.Dependency{Digest: attest.Digest{SHA256: extra.SHA256}})
		if got := checkout.Outdated(r, []lineage.File{source, extra}); got != outdated {
			t.Errorf("with the package %s the step is outdated: %v", name, got)
		}
	}
}

func TestAJobWithAPipelinePassesWithAndWithoutItsGuard(t *testing.T) {
	checkout, _ := checkoutWithJobs(replaceOnce(t, selectingJob, `"make"`, `"sh", "-c", "make | tee log"`), files{"src/a.c": "a"})
	typed := []string{"sh", "-c", "make | tee log", "app"}
	guarded, err := pipefail.Guard(typed)
	if err != nil {
		t.Fatal(err)
	}
	otherShell := slices.Clone(guarded)
	otherShell[3] = "./evil"
	for i, argv := range [][]string{typed, guarded, otherShell} {
		r := &lineage.Recipe{Argv: argv, Outputs: []string{"app"}, Env: []attest.EnvVar{{Name: "CC", Value: "gcc"}}}
		if got := checkout.Outdated(r, []lineage.File{{Path: "src/a.c"}}); got != (i == 2) {
			t.Errorf("with the command %q the step is outdated: %v", argv, got)
		}
	}
}

func TestAJobsProgramMayComeFromTheImagesWorkingDirectory(t *testing.T) {
	checkout, _ := checkoutWithJobs(replaceOnce(t, selectingJob, `"make"`, `"./gen"`), files{"src/a.c": "a"})
	f := newFarm(t)
	f.Alone(twice, task{In: files{"src/a.c": "a"}, Out: files{"app": "app"}, Change: func(a *action.Action) {
		withCC(a)
		a.Argv = []string{"/app/gen", "app"}
	}})
	passes(t, f.prove("app"), Options{Cluster: &f.World.Cluster, Checkout: checkout, Bar: strict})
}

func replaceOnce(t *testing.T, text, old, new string) string {
	t.Helper()
	if strings.Count(text, old) != 1 {
		t.Fatalf("%q is not once in %s", old, text)
	}
	return strings.Replace(text, old, new, 1)
}

// asJob makes an action as gavel run submits it for selectingJob.
func asJob(a *action.Action) {
	withCC(a)
	a.Env = append(a.Env, attest.EnvVar{Name: lineage.LimitsVariable, Value: "git,inputs"})
}

func TestSomeJobMustAccountForTheStepOfALimitedJob(t *testing.T) {
	had := files{"src/a.c": "a", "src/b.c": "b"}
	f := newFarm(t)
	f.Alone(twice, task{In: had, Out: files{"app": "app"}, Change: asJob})
	for name, c := range map[string]struct {
		jobs, unfetched string
		added           files
		want            string // in the failure
	}{
		"the same job":           {jobs: selectingJob},
		"another submodule":      {jobs: selectingJob, unfetched: "doc/theme"},
		"a submodule as input":   {jobs: selectingJob, unfetched: "src/lib", want: "git submodule update"},
		"the output has moved":   {jobs: replaceOnce(t, selectingJob, `["app"]`, `["bin/app2"]`), want: "no job of the commit"},
		"the job is gone":        {jobs: "[jobs.other]\ncommand = 'true'", want: "no job of the commit"},
		"an input is ignored":    {jobs: selectingJob, added: files{".gavelignore": "/src/b.c"}, want: `does not read: "src/b.c"`},
		"the job needs a commit": {jobs: replaceOnce(t, selectingJob, "git = false", ""), want: "gets the commit"},
	} {
		t.Run(name, func(t *testing.T) {
			checkout, _ := checkoutWithJobs(c.jobs, union(had, c.added))
			checkout.unfetched = strings.Fields(c.unfetched)
			o := Options{Cluster: &f.World.Cluster, Checkout: checkout, Bar: strict}
			if c.want == "" {
				passes(t, f.prove("app"), o)
			} else {
				fails(t, f.prove("app"), o, c.want)
			}
		})
	}
}
