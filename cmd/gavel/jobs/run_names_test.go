package jobs

import (
	"bytes"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/bazel/buildevents"
	"gavel/internal/display"
	"gavel/internal/project/jobfile"
	"gavel/internal/project/jobrun"
	"gavel/internal/release/recipe"
	"gavel/internal/testkit/files"
)

// Without the actions, gavel explain said of every job that the store lacked its inputs.
func TestNotesNameActionsAndTimes(t *testing.T) {
	b := &gavelv1.Build{ActionDigest: bytes.Repeat([]byte{7}, 32), ActionBytes: 140}
	tasks := []*jobrun.Task{
		{Job: &jobfile.Job{Name: "build"}, State: jobrun.Passed, Report: new(client.Report), Build: b, Took: time.Second},
		{Job: &jobfile.Job{Name: "test"}, State: jobrun.Failed, Report: &client.Report{Reused: true}},
	}
	notes := append(endNotes(tasks[0]), endNotes(tasks[1])...)
	if n := notes[0]; !bytes.Equal(n.Action, b.ActionDigest) || n.ActionBytes != 140 || n.AnswerMillis != 1000 {
		t.Errorf("a job's note is %v", n)
	}
	if n := notes[1]; n.Kind != gavelv1.InvocationNote_KIND_FAILED || n.Detail != buildevents.CachedFailure {
		t.Errorf("the note of a failure from the cache is %v", n)
	}
	if state := endState(&jobrun.Run{Tasks: tasks}); state != buildevents.Failed {
		t.Errorf("the run's state is %s", state)
	}
}

func TestNotesNameAForger(t *testing.T) {
	caught := &client.Report{Overview: &display.Overview{Trust: display.ForgerCaught, Rejected: []string{"worker-7"}}}
	notes := endNotes(&jobrun.Task{Job: &jobfile.Job{Name: "build"}, State: jobrun.Passed, Report: caught})
	if n := notes[1]; n.Kind != gavelv1.InvocationNote_KIND_CAUGHT || n.Target != "build" || n.Detail != "forger caught: worker-7" {
		t.Errorf("the notes are %v", notes)
	}
}

func TestAProjectIsNamedWithoutItsPath(t *testing.T) {
	for top, want := range map[string]string{filepath.Join(t.TempDir(), "shop", ".ci") + "/..": "shop", "a\xff": "a\uFFFD", "": ""} {
		if got := projectName(top); got != want {
			t.Errorf("%q is named %q, want %q", top, got, want)
		}
	}
}

func TestARunNamesItsProjectBranchAndCommit(t *testing.T) {
	variables := []string{"GITHUB_REF", "GITHUB_HEAD_REF", "CI_COMMIT_BRANCH", "CI_MERGE_REQUEST_SOURCE_BRANCH_NAME"}
	dir := filepath.Join(t.TempDir(), "clone")
	files.Write(t, dir, map[string]string{"part/gavel.toml": "", ".gitignore": "ignored", "ignored/gavel.toml": ""})
	files.GitIn(t, dir, "init", "-b", "fix/a")
	files.GitIn(t, dir, "add", ".")
	files.GitIn(t, dir, "commit", "-m", "first")
	commit := strings.TrimSpace(files.GitIn(t, dir, "rev-parse", "HEAD"))
	check := func(r *run, want subject, env ...string) {
		t.Helper()
		for _, name := range variables {
			t.Setenv(name, "")
		}
		for _, pair := range env {
			name, value, _ := strings.Cut(pair, "=")
			t.Setenv(name, value)
		}
		if got := r.readSubject(t.Context()); got != want {
			t.Errorf("with %q the run is of %+v, want %+v", env, got, want)
		}
	}
	in := func(dir string, jobs ...string) *run { return &run{settings: &settings{asked: jobs}, top: dir} }
	check(in(dir, "lint", "test"), subject{"run lint test", "clone", "fix/a", commit, ""}, "CI_COMMIT_BRANCH=other")
	files.GitIn(t, dir, "remote", "add", "origin", "https://user:secret@example.org/acme/shop.git")
	check(in(dir+"/part"), subject{"run", "part", "fix/a", commit, ""})
	check(in(dir+"/ignored"), subject{"run", "ignored", "", "", ""}, "CI_COMMIT_BRANCH=other")
	for id, branch := range map[string]string{commit: "fix/a", "older": ""} {
		r := in(dir)
		r.release = &release{commit: &recipe.Commit{Tag: "v1", ID: id}}
		check(r, subject{"release v1", "shop", branch, id, ""})
	}
	files.GitIn(t, dir, "checkout", "--detach")
	for env, branch := range map[string]string{
		"": "", "GITHUB_REF=refs/heads/a/b": "a/b", "GITHUB_REF=refs/tags/v1": "", "GITHUB_REF=refs/pull/7/merge GITHUB_HEAD_REF=fix": "fix",
		"CI_COMMIT_BRANCH=main": "main", "CI_MERGE_REQUEST_SOURCE_BRANCH_NAME=fix": "fix",
	} {
		check(in(dir), subject{"run", "shop", branch, commit, ""}, strings.Fields(env)...)
	}
}

func TestNotesNameAFlakyJobAndUncommittedEdits(t *testing.T) {
	b := &gavelv1.Build{Verdict: "environment-dependent", Result: make([]byte, 32), Reason: "flaky: 6 runs"}
	notes := endNotes(&jobrun.Task{Job: &jobfile.Job{Name: "test"}, State: jobrun.Unverified, Report: new(client.Report), Build: b})
	if n := notes[1]; n.Kind != gavelv1.InvocationNote_KIND_DIFFERS || n.Target != "test" || n.Detail != b.Reason {
		t.Errorf("the notes are %v", notes)
	}
	if notes := (subject{project: "shop", edits: display.UncommittedEdits}).notes(); len(notes) != 1 || notes[0].Detail != display.UncommittedEdits {
		t.Errorf("the notes of a run with edits are %v", notes)
	}
}
