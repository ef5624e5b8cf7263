package running

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gavel/api/client/upload"
	"gavel/cas/tree"
	"gavel/cmd/gavel/builds"
	"gavel/cmd/gavel/internal/jobfile"
	"gavel/internal/testkit/files"
)

func TestEveryFieldIsAFlagOfSubmit(t *testing.T) {
	_, set := builds.NewSubmitFlags()
	for _, flag := range append(jobfile.Flags(), overridable...) {
		if set.Lookup(flag) == nil {
			t.Errorf("submit has no --%s", flag)
		}
	}
}

func TestARefusedValueNamesItsField(t *testing.T) {
	for line, want := range map[string]string{
		"memory = 'lots'": `line 4: "jobs.a.memory"`, "timeout = '25h'": `line 4: "jobs.a.timeout"`, "validators = -1": `line 4: "jobs.a.validators"`, "dir = 'no'": "not a directory",
	} {
		dir := t.TempDir()
		files.Write(t, dir, map[string]string{jobfile.Name: "[jobs.a]\ncommand = 'x'\noutputs = 'o'\n" + line})
		if _, err := (&settings{file: filepath.Join(dir, jobfile.Name)}).plan(nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", line, err)
		}
	}
}

func TestARefusalOfTheFarmNamesItsField(t *testing.T) {
	jobs, err := jobfile.Read([]byte("[defaults]\nimage = 'debain'\npool = 'p'\n[jobs.a]\ncommand = 'x'\nvalidators = 5"))
	if err != nil {
		t.Fatal(err)
	}
	s := &settings{file: jobfile.Name, overrides: map[string]string{"pool": "p"}}
	for refusal, want := range map[string]string{
		`no such image: "debain"; look`:   `gavel.toml: line 2: "defaults.image" is wrong: no such image: "debain"; look`,
		`ask for fewer with --validators`: `gavel.toml: line 6: "jobs.a.validators" is wrong: ask for fewer with "validators"`,
		`--pool: too few --validators`:    `--pool: too few --validators`,
		`there is no pool "p"`:            `there is no pool "p"`,
	} {
		if got := s.locate(jobs[0], errors.New(refusal)).Error(); got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
}

func results(t *testing.T, content map[string]string) (all []upload.Made) {
	t.Helper()
	dir := t.TempDir()
	files.Write(t, dir, content)
	entries, err := tree.Scan(t.Context(), dir, tree.Options{})
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		all = append(all, upload.Made{Entry: e, Local: filepath.Join(dir, e.Path)})
	}
	return all
}

func TestPlaceRemovesOnlyItsOwnFiles(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	dir, declared := t.TempDir(), []string{"d"}
	if err := place(dir, declared, results(t, map[string]string{"d/app": "1", "d/old/stale": "1", "d/edited": "1"})); err != nil {
		t.Fatal(err)
	}
	files.Write(t, dir, map[string]string{"d/edited": "mine", "d/notes": "mine"})
	if err := place(dir, declared, results(t, map[string]string{"d/app": "2", "d/old": "a file now"})); err != nil {
		t.Fatal(err)
	}
	for p, want := range map[string]string{"d/app": "2", "d/old": "a file now", "d/edited": "mine", "d/notes": "mine"} {
		if got, err := os.ReadFile(filepath.Join(dir, p)); string(got) != want {
			t.Errorf("%s has %q: %v", p, got, err)
		}
	}
}

func TestPlaceStaysInTheProject(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	dir, outside := t.TempDir(), t.TempDir()
	if err := os.Symlink(outside, filepath.Join(dir, "d")); err != nil {
		t.Fatal(err)
	}
	err := place(dir, []string{"d"}, results(t, map[string]string{"d/app": "1"}))
	if written, _ := os.ReadDir(outside); err == nil || len(written) > 0 {
		t.Errorf("%v, and it wrote %v", err, written)
	}
}

func TestTextStaysTextInTheSummary(t *testing.T) {
	if got := inert("a|<b>\n[c](http://d)"); got != `a\|\<b\> \[c\](http\://d)` {
		t.Error(got)
	}
}

func TestRunTakesWhatInitWrites(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	t.Setenv("GAVEL_FARM", "")
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	files.Write(t, dir, map[string]string{"Makefile": "app:\n\ttouch app\ntest: app\n\ttrue\n"})
	write := func() error {
		c := builds.InitCommand()
		c.SetArgs([]string{"--write", "--output", "app"})
		c.SetOut(io.Discard)
		c.SetErr(io.Discard)
		return c.ExecuteContext(t.Context())
	}
	if err := write(); err != nil {
		t.Fatal(err)
	}
	tasks, err := new(settings).plan(nil)
	if err != nil || len(tasks) != 2 || !slices.Equal(tasks[0].order.Action.Outputs, []string{"app"}) || len(tasks[1].Outputs()) > 0 {
		t.Errorf("%d jobs: %v", len(tasks), err)
	}
	if err := write(); err == nil || !strings.Contains(err.Error(), "exists already") {
		t.Errorf("the second time: %v", err)
	}
}
