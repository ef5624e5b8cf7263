package jobfile

import (
	"strings"
	"testing"
)

const scoped = `[defaults]
git = false
inputs = ["/common"]

[jobs.inherits]
command = "x"
outputs = ["out"]

[jobs.part]
matrix.name = ["a"]
command = "x"
git = true
inputs = ["/{matrix.name}", "!*.md"]

[jobs.none]
command = "x"
inputs = []

[jobs.needs]
command = "x"
needs = ["inherits"]
inputs = ["out/app",
  "tset"]
`

func TestInputsAndGitComeFromTheJobOrTheDefaults(t *testing.T) {
	jobs, err := Read([]byte(scoped))
	if err != nil {
		t.Fatal(err)
	}
	for i, want := range []struct {
		noGit bool
		files string
	}{{true, "common/x"}, {false, "a/x"}, {true, ""}} {
		j := jobs[i]
		var files []string
		for _, file := range []string{"common/x", "a/x", "a/x.md", "x"} {
			if j.Inputs.Has(file) {
				files = append(files, file)
			}
		}
		if j.NoGit != want.noGit || strings.Join(files, " ") != want.files {
			t.Errorf("%s: NoGit is %t, and it has %q", j.Name, j.NoGit, files)
		}
	}
}

func TestAPatternThatMatchesNothingNamesItsLine(t *testing.T) {
	jobs, err := Read([]byte(scoped))
	if err != nil {
		t.Fatal(err)
	}
	err = jobs[3].CheckInputs([]string{"test/a"})
	if want := `line 23: "jobs.needs.inputs" has "tset", which matches no file`; err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %s", err, want)
	}
	if err := jobs[3].CheckInputs([]string{"tset/a"}); err != nil {
		t.Error(err)
	}
}
