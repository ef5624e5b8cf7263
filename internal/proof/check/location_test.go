package check

import (
	"os"
	"path/filepath"
	"testing"

	"gavel/api/action"
)

const twoDirectories = `
[jobs.release]
command = ["make", "app"]
outputs = ["release"]
[jobs.debug]
command = ["make", "debug"]
outputs = ["debug"]
`

// asDirectoryJob makes the action of a job with all files, whose output is a directory.
func asDirectoryJob(output string) func(*action.Action) {
	return func(a *action.Action) {
		asWholeJob(a)
		a.Argv, a.Outputs = []string{"make", output}, []string{output}
	}
}

// A worker sent a link in place of its output, and the link's target chose another job, or no job.
func TestALinkDoesNotChangeAFilesJob(t *testing.T) {
	const ofBazel = "bazel-out/k8-opt/bin/app"
	for _, c := range []struct{ link, target, file, want string }{
		{"release", "debug", "release/app", "NOT verified"},
		{"release", "execroot/main/bazel-out/k8-opt/bin", "release/app", "NOT verified"},
		{"release/app", "../execroot/main/" + ofBazel, "release/app", "NOT verified"},
		{"bazel-bin", "execroot/main/bazel-out/k8-opt/bin", "bazel-bin/app", "verified, but its command is the requester's"},
		{"latest", "debug", "latest/app", "verified"},
		{"debug/here", ".", "debug/here/app", "verified, but only as debug/app of job debug"},
	} {
		checkout, sources := checkoutWithJobs(twoDirectories, files{})
		checkout.top = must(filepath.EvalSymlinks(t.TempDir()))
		t.Chdir(checkout.top)
		for _, name := range []string{"debug/app", "execroot/main/" + ofBazel} {
			must(0, os.MkdirAll(filepath.Dir(name), 0o755))
			must(0, os.WriteFile(name, []byte("app"), 0o644))
		}
		must(0, os.MkdirAll(filepath.Dir(c.link), 0o755))
		must(0, os.Symlink(c.target, c.link))
		f := newFarm(t)
		f.Alone(twice, task{In: sources, Out: files{"debug/app": "app"}, Change: asDirectoryJob("debug")})
		f.Alone(twice, task{In: sources, Out: files{ofBazel: "app"}})
		if r := Proof(f.prove("app"), sum("app"), Options{Cluster: &f.World.Cluster, Checkout: checkout, Path: c.file}); r.Headline() != c.want {
			t.Errorf("%+v:\n%s", c, r.Brief(c.file))
		}
	}
}

// A file of the debug job's directory passed as plain "verified" under the path of the release job's directory.
func TestTheFirstLineNamesAJobThatTheEvidenceHasChosen(t *testing.T) {
	const twoProjects = `
[jobs.debug]
dir = "a"
git = false
command = ["make", "debug"]
outputs = ["debug"]
[jobs.other]
dir = "b"
command = ["make", "debug"]
outputs = ["debug"]
`
	for _, c := range []struct{ jobs, path, want string }{
		{twoDirectories, "download/debug/app", "verified"},
		{twoDirectories, "download/release/app", "verified, but only as debug/app of job debug"},
		{twoDirectories, "app", "verified, but only as debug/app of job debug"},
		{twoProjects, "download/a/debug/app", "verified"},
		{twoProjects, "download/b/debug/app", "verified, but only as a/debug/app of job debug"},
		{twoProjects, "download/debug/app", "verified, but only as a/debug/app of job debug"},
	} {
		checkout, sources := checkoutWithJobs(c.jobs, files{"a/a.c": "a", "b/b.c": "b"})
		job := task{In: sources, Out: files{"debug/app": "app"}, Change: asDirectoryJob("debug")}
		if c.jobs == twoProjects {
			job.In = files{"a.c": "a"}
			job.Change = func(a *action.Action) {
				asDirectoryJob("debug")(a)
				asRun("GAVEL_JOB_LIMITS=git")(a)
			}
		}
		f := newFarm(t)
		f.Alone(twice, job)
		if r := Proof(f.prove("app"), sum("app"), Options{Cluster: &f.World.Cluster, Checkout: checkout, Path: c.path}); r.Headline() != c.want {
			t.Errorf("%s: want %q:\n%s", c.path, c.want, r.Brief(c.path))
		}
	}
}
