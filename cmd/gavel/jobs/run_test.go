package jobs

import (
	"cmp"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/api/refusal"
	"gavel/cas/tree"
	"gavel/cmd/gavel/builds"
	"gavel/cmd/gavel/cli"
	"gavel/internal/deps"
	"gavel/internal/display"
	"gavel/internal/project/buildoptions"
	"gavel/internal/project/jobfile"
	"gavel/internal/project/jobrun"
	"gavel/internal/project/placeoutputs"
	"gavel/internal/project/upload"
	"gavel/internal/release/recipe"
	"gavel/internal/release/verifying"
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

// planned writes a job file, and returns the tasks of gavel run with these flags.
func planned(t *testing.T, text string, flags buildoptions.Options) (*settings, []*jobrun.Task, error) {
	t.Helper()
	t.Chdir(t.TempDir())
	files.Write(t, ".", map[string]string{jobfile.Name: text})
	s := &settings{overrides: flags}
	tasks, err := s.plan(nil)
	return s, tasks, err
}

func TestARefusedValueNamesItsField(t *testing.T) {
	for line, want := range map[string]string{
		"memory = 'lots'": `line 3: "jobs.a.memory" is wrong: "lots": `, "dir = 'no'": `line 3: "jobs.a.dir" is wrong: no is not a directory`,
		"warm = [\n'~/good',\n'bad',\n'~/fine']": `line 5: "jobs.a.warm"`, "lock = ['go.sum',\n'none']": `line 4: "jobs.a.lock"`,
		"disk = '1GiB'\nmemory = '1KiB'\npids = 7": `line 4: "jobs.a.memory"`, "validators = 1\nverify = '5%'": `line 4: "jobs.a.verify"`,
		"outputs = '.'": "", "reports = '.'": "", "image = 'A b'": "", "fetch = 'x'": "", "timeout = '25h'": "", "cpus = 0": "", "disk = 5": "", "pids = 0": "",
		"validators = -1": "", "verify = '0%'": "", "vary = 'host'": "", "on-unverified = 'x'": "", "max-price = -1": "", "budget = 'x'": "", "expect-time = 0": "",
	} {
		field, _, _ := strings.Cut(line, " ")
		want = cmp.Or(want, `line 3: "jobs.a.`+field+`"`)
		if _, _, err := planned(t, "[jobs.a]\ncommand = 'x'\n"+line, nil); err == nil || !strings.Contains(err.Error(), want) || cli.StatusOf(err) != client.ExitUsage {
			t.Errorf("%s: %v, want %s", line, err, want)
		}
	}
}

func TestFlagsReplaceTheOptionsOfAJob(t *testing.T) {
	const file = "[jobs.a]\ncommand = 'x'\nvalidators = 5\npool = 'p'\non-unverified = 'warn'"
	_, tasks, err := planned(t, file, buildoptions.Options{"verify": {"never"}, "pool": {"q"}})
	if err != nil {
		t.Fatal(err)
	}
	if o := tasks[0].Order; !o.Once || o.Validators != client.DefaultValidators || o.Pool != "q" || !o.Cached || !tasks[0].Warn {
		t.Errorf("the order is %+v", o)
	}
	if _, _, err := planned(t, file, buildoptions.Options{"validators": {"x"}}); err == nil || !strings.HasPrefix(err.Error(), `--validators "x"`) {
		t.Errorf("a wrong flag: %v", err)
	}
}

// A refused image was once blamed on an output with the same name, because the refusal quotes that name.
func TestARefusalOfTheFarmNamesItsField(t *testing.T) {
	s, tasks, err := planned(t, "[defaults]\npool = 'p'\n[jobs.a]\ncommand = 'x'\noutputs = ['debian']\nimage = 'debian'\nvalidators = 5\nlock = [\n'a',\n'b']", buildoptions.Options{"pool": {"q"}})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range [][3]string{
		{"image", `no such image: "debian"`, `gavel.toml: line 6: "jobs.a.image" is wrong: no such image: "debian"`},
		{"validators", `lower --image or --validators`, `gavel.toml: line 7: "jobs.a.validators" is wrong: lower "image" or "validators"`},
		{"lock", `--lock b: no such file`, `gavel.toml: line 8: "jobs.a.lock" is wrong: b: no such file`},
		{"pool", `there is no pool "q"`, `there is no pool "q"`},
		{"budget", `too low`, `too low`},
		{"", `"debian" and --image`, `"debian" and --image`},
	} {
		if got := s.locate(tasks[0].Job, cli.Refused(refusal.OfOption(c[0], errors.New(c[1])))).Error(); got != c[2] {
			t.Errorf("%s, want %s", got, c[2])
		}
	}
}

func TestTextStaysTextInTheSummary(t *testing.T) {
	if got := escapeMarkdown("a|<b>\n[c](http://d)"); got != `a\|\<b\> \[c\](http\://d)` {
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
	if err != nil || len(tasks) != 2 || !slices.Equal(tasks[0].Order.Action.Outputs, []string{"app"}) || len(tasks[1].Outputs()) > 0 {
		t.Errorf("%d jobs: %v", len(tasks), err)
	}
	if text, err := os.ReadFile(jobfile.Name); err != nil || strings.Count(string(text), "git = false") != 2 {
		t.Errorf("the jobs need no commit, but init wrote: %s, %v", text, err)
	}
	if err := write(); err == nil || !strings.Contains(err.Error(), "exists already") {
		t.Errorf("the second time: %v", err)
	}
}

// A release was built three times before gavel found that it could not write the folder.
func TestAReleasesFolderIsTriedFirst(t *testing.T) {
	dir := t.TempDir()
	if err := (&release{folder: filepath.Join(dir, "release", "v1")}).checkWritable(); err != nil {
		t.Error(err)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("the check left %v, %v", left, err)
	}
	files.Write(t, dir, map[string]string{"file": ""})
	err := (&settings{}).build(t.Context(), nil, &release{folder: filepath.Join(dir, "file", "v1")})
	if err == nil || !strings.Contains(err.Error(), "cannot be written, so nothing was built") {
		t.Errorf("a folder below a file: %v", err)
	}
}

// A release that was killed while it wrote its folder blocked the next one.
func TestWhatAKilledReleaseLeftDoesNotBlockItsFolder(t *testing.T) {
	dir := t.TempDir()
	files.Write(t, dir, map[string]string{".gavel-incoming-X/part/app": "half"})
	rel := &release{folder: dir, commit: &recipe.Commit{Release: &jobfile.Release{}}}
	if err := rel.checkFolder(); err != nil {
		t.Error(err)
	}
}

func TestAReleaseReplacesNoFileThatWasMadeMeanwhile(t *testing.T) {
	layout := []verifying.Placed{{Made: upload.Made{Entry: tree.Entry{Path: "app"}}}}
	for name, moves := range map[string]bool{"NOTES": false, "app": true, verifying.SumsName: true} {
		dir := t.TempDir()
		files.Write(t, dir, map[string]string{name: "own"})
		rel := &release{folder: dir}
		err := rel.avoidNewFiles(layout)
		if (rel.folder != dir) != moves || (err != nil) != moves || moves && !strings.Contains(err.Error(), rel.folder) {
			t.Errorf("beside %s the release goes to %s: %v", name, rel.folder, err)
		}
	}
}

func TestTheCommandThatChecksAReleaseIsQuoted(t *testing.T) {
	x := &ReleaseResult{Tag: "v1.0.0", Folder: "my release", Files: []string{"app"}}
	if got, want := x.verifyCommand(), "gavel verify 'my release'"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// gavel rebuild printed the whole path of its proof, which was two words for a user with a space in their home.
func TestAPathIsPrintedAsOneWord(t *testing.T) {
	home, err := filepath.EvalSymlinks(t.TempDir())
	app := filepath.Join(home, "My Home", "app")
	if err = errors.Join(err, os.MkdirAll(app, 0o700)); err != nil {
		t.Fatal(err)
	}
	t.Chdir(app)
	for name, want := range map[string]string{filepath.Join(app, "../v1/a.proof"): "../v1/a.proof", "/a b": "'/a b'", "v1/a.proof": "v1/a.proof"} {
		if got := shellPath(name); got != want {
			t.Errorf("%s is printed as %s, want %s", name, got, want)
		}
	}
}

func TestARunThatKeptAFileHasNotPassed(t *testing.T) {
	r := &run{}
	for _, p := range []string{"a", "b"} {
		r.Tasks = append(r.Tasks, &jobrun.Task{State: jobrun.Passed, Unwritten: placeoutputs.Left{Changed: []string{p}}.Unwritten("", "fetch")})
	}
	if got := r.total(); !strings.HasPrefix(got, "Failed to write a") || !strings.Contains(got, "2 jobs passed") {
		t.Error(got)
	}
	if got := placeoutputs.ChangedError(r.unwritten()).Error(); strings.Count(got, "\n  not written: ") != 2 {
		t.Error(got)
	}
}

// A job whose report had a failed test was called "ok", and its run "Passed".
func TestAJobWithAWarningIsNoPlainOK(t *testing.T) {
	for _, cached := range []bool{false, true} {
		var out strings.Builder
		report := &client.Report{Reused: cached, Overview: &display.Overview{}, TestWarning: "its report has no tests. Check the filter"}
		test := &jobrun.Task{Job: &jobfile.Job{Name: "unit"}, State: jobrun.Passed, Report: report}
		r := &run{settings: &settings{}, term: &cli.Terminal{Out: &out, Err: io.Discard}, Run: jobrun.Run{Tasks: []*jobrun.Task{test}}}
		r.show(test)
		r.showWarnings()
		r.ending(nil).Print(r.term)
		said := out.String() + r.markdown("")
		for _, want := range []string{
			"WARNING unit", "warning: in job unit, its report has no tests. Check the filter\n", "warning  unit: its report has no tests\n",
			"### Passed with a warning about unit", "| unit | warning |", "**unit**: its report has no tests. Check",
		} {
			if !strings.Contains(said, want) {
				t.Errorf("cached %t: %q is missing in\n%s", cached, want, said)
			}
		}
	}
}

// A tag whose tests failed was released without a word about them.
func TestAReleaseNamesTheJobsThatItDoesNotRun(t *testing.T) {
	dir, id := t.TempDir(), strings.Repeat("ab", 32)
	files.Write(t, dir, map[string]string{jobfile.Name: "[jobs.build]\ncommand = 'x'\nneeds = ['lint']\noutputs = ['app']\n[jobs.lint]\ncommand = 'x'\n" +
		"[jobs.test]\nmatrix = { cc = ['a', 'b'] }\ncommand = 'x'\n[release]\njobs = ['build', 'test/a']\nfarm = '" + id + "'\naccount = '" + id + "'\n"})
	for _, command := range []string{"init", "add .", "commit -m first", "tag v1"} {
		files.GitIn(t, dir, strings.Fields(command)...)
	}
	commit, err := recipe.Open(t.Context(), dir, "v1")
	if err != nil {
		t.Fatal(err)
	}
	defer commit.Close()
	r := &run{release: &release{commit: commit}}
	if got := r.markdown(""); !strings.Contains(got, "Not run: test/b. ") {
		t.Error(got)
	}
}

// A failed test behind | tee passed its job.
func TestAPipelineIsGuardedOrRefused(t *testing.T) {
	id := strings.Repeat("ab", 32)
	table := "[release]\njobs = 'a'\nfarm = '" + id + "'\naccount = '" + id + "'\n"
	for _, c := range []struct {
		command, release string
		guarded, refused bool
	}{
		{command: "go test | tee log", guarded: true},
		{command: "go test | tee log", release: table, guarded: true},
		{command: "go test | tee log", release: table + "recipe = 3", guarded: true},
		{command: "timeout 9 true; sh -c 'go test | tee log'", guarded: true},
		{command: "go test | tee log", release: table + "recipe = 2", refused: true},
		{command: "go test | tee log", release: table + "recipe = 1", refused: true},
		{command: "go test -run 'a|b' || exit 1", release: table + "recipe = 2"},
	} {
		_, tasks, err := planned(t, "[jobs.a]\noutputs = 'log'\ncommand = \""+c.command+"\"\n"+c.release, nil)
		if c.refused {
			if cli.StatusOf(err) != client.ExitUsage || !strings.HasSuffix(err.Error(), "\n  recipe = 3") {
				t.Errorf("%+v: %v", c, err)
			}
			continue
		}
		if err != nil {
			t.Fatalf("%+v: %v", c, err)
		}
		argv := tasks[0].Order.Action.Argv
		if slices.Equal(argv, tasks[0].Command) == c.guarded {
			t.Errorf("%+v runs %q", c, argv)
		}
		files.Write(t, ".", map[string]string{"go.mod": "module a\n", "go.sum": ""})
		if locks := deps.Find(".", argv); len(locks) != 1 {
			t.Errorf("%+v gets the lock files %q", c, locks)
		}
	}
}

func TestAPipelineThatCannotBeGuardedIsRefused(t *testing.T) {
	_, _, err := planned(t, "[jobs.a]\ncommand = \"xargs -I@ sh -c 'f @ | g'\"\n", nil)
	if cli.StatusOf(err) != client.ExitUsage || !strings.Contains(err.Error(), "xargs -I{}") {
		t.Errorf("the error is %v", err)
	}
}
