//go:build linux

package jobs

import (
	"bytes"
	"os"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/cas"
	"gavel/cas/disk"
	"gavel/cas/tree"
	"gavel/cmd/gavel/builds"
	"gavel/cmd/gavel/cli"
	"gavel/internal/project/upload"
	"gavel/internal/testkit/files"
	"gavel/raftfsm/build"
)

func TestALinkOutOfAJobsDirIsNamedWithItsCure(t *testing.T) {
	s, tasks, err := planned(t, "[jobs.a]\ncommand = 'x'", nil)
	if err != nil {
		t.Fatal(err)
	}
	files.Write(t, ".", map[string]string{"LICENSE": "", "my lib/code": ""})
	for name, target := range map[string]string{"LICENSE": "../LICENSE", "far": "../../far", "near": "code"} {
		if err := os.Symlink(target, "my lib/"+name); err != nil {
			t.Fatal(err)
		}
	}
	var said bytes.Buffer
	r, task := &run{settings: s, term: &cli.Terminal{Err: &said}}, tasks[0]
	task.Dir = "my lib"
	in := upload.Inputs{Dir: task.Dir, Action: &task.Order.Action, Observer: upload.Observer{
		Say: r.term.Say, LeftLinks: func(links []tree.Entry) { r.noteLinks(task, links) },
	}}
	store, err := disk.Open(t.TempDir(), disk.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	if _, err := in.Upload(t.Context(), cas.InProcess{Store: store}); err != nil {
		t.Fatal(err)
	}
	text := said.String()
	for _, want := range []string{`lib/LICENSE`, `dir = "." in gavel.toml`, "`cd 'my lib' &&`", "lib/far", "out of the project"} {
		if strings.Count(text, want) != 1 || strings.Count(text, "not uploaded") != 2 || strings.Contains(text, "near") {
			t.Errorf("want %s once in:\n%s", want, text)
		}
	}
}

// A job without lock showed only Go's error about DNS.
func TestAFailedJobNamesTheLockFileThatItLacks(t *testing.T) {
	for job, want := range map[string]string{
		"command = 'npm test'":            "the packages of go.sum. If it needs them, give the job the line `lock = [\"package-lock.json\", \"go.sum\"]` in gavel.toml",
		"command = 'go test'\nlock = []":  "`lock = [\"go.sum\", \"package-lock.json\"]`",
		"command = 'go test && npm test'": "",
	} {
		_, tasks, err := planned(t, "[jobs.a]\n"+job, nil)
		if err != nil {
			t.Fatal(err)
		}
		files.Write(t, ".", map[string]string{"go.sum": "x", "package-lock.json": "{}"})
		task := tasks[0]
		for code, want := range []string{"", want} {
			task.Report = &client.Report{Status: build.StatusExited.String(), ExitCode: uint32(code)}
			builds.ExplainUnusedLocks(task.Report, task.Order, lockAdvice)
			if got := failureReason(task); !strings.Contains(got, want) || want == "" && got != "" {
				t.Errorf("%s with status %d: %q, want %q", job, code, got, want)
			}
		}
	}
}
