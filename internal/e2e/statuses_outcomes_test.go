package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/files"
)

// --on-unverified warn gave status 0 to a build that had failed or never run. gavel download gave status 0 to whatever
// it could fetch, and put that over a verified file.
func TestEachCommandGivesTheStatusOfTheOutcome(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	f := farmtest.New(t, "--private", "--workers", "3", "--coordinators", "1")
	t.Setenv("GAVEL_FARM", f.Dir)
	farm, err := client.Connect(t.Context(), f.Dir)
	if err != nil {
		t.Fatal(err)
	}
	defer farm.Close()
	t.Run("a download without files", func(t *testing.T) {
		id := f.Submit("mkdir out").Report(client.ExitDone).Build
		if code, _, stderr := farmtest.Call(t.Context(), "download", id, "-o", t.TempDir(), "--on-unverified", "warn"); code != client.ExitFailed || !strings.Contains(stderr, "has no files") {
			t.Errorf("exit status %d: %s", code, stderr)
		}
	})
	t.Run("a write that fails", func(t *testing.T) { checkFullDisk(t, f) })
	projects := map[string]*outcomeProject{}
	for _, r := range rows() {
		if projects[r.script] == nil {
			projects[r.script] = newProject(t, farm, r.script)
		}
		t.Run(r.name, func(t *testing.T) {
			c := &crossing{T: t, row: r, outcomeProject: projects[r.script]}
			t.Chdir(c.dir)
			current.Store(&r.rewrite)
			defer current.Store(nil)
			defer withdrawal.Store(nil)
			for _, c.warn = range []bool{false, true} {
				c.download()
				if r.outcome == client.OutcomeUnfinished { // the other commands wait for the end
					c.report("wait", c.build, "--timeout", "50ms")
					continue
				}
				c.bothForms("wait", c.build)
				c.submit()
				c.run()
			}
			c.library(farm)
			if r.outcome != client.OutcomeUnfinished {
				c.release()
			}
		})
	}
}

// outcomeProject is a tagged repository whose one job runs a script.
type outcomeProject struct {
	dir   string
	build string // the id of a build of the script
}

var submitArguments = []string{"--cache", "--git", "--output", "app", "--report", "junit.xml", ".", "--", "sh", "build.sh"}

func newProject(t *testing.T, farm *client.Farm, script string) *outcomeProject {
	account, err := farm.Account(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	p := &outcomeProject{dir: t.TempDir()}
	files.Write(t, p.dir, map[string]string{"build.sh": script, ".gitignore": "app\njunit.xml\n", "gavel.toml": fmt.Sprintf(`
[jobs.build]
command = "sh build.sh"
outputs = ["app"]
reports = ["junit.xml"]

[release]
jobs = ["build"]
farm = "%x"
account = "%x"
`, farm.Cluster(), account)})
	for _, args := range []string{"init -q", "add -A", "commit -qm first", "tag v1"} {
		files.GitIn(t, p.dir, strings.Fields(args)...)
	}
	t.Chdir(p.dir)
	_, stdout, stderr := farmtest.Call(t.Context(), slices.Concat([]string{"submit", "--json"}, submitArguments)...)
	var report client.Report
	if err := json.Unmarshal([]byte(stdout), &report); err != nil {
		t.Fatal(err, stderr)
	}
	p.build = report.Build
	return p
}

// crossing runs the commands for one row.
type crossing struct {
	*testing.T
	row
	*outcomeProject
	warn bool
}

func (c *crossing) wantedStatus() int {
	if c.warn {
		return c.warned
	}
	return c.status
}

// gavel runs a command, and checks its exit status.
func (c *crossing) gavel(command string, args ...string) (stdout, stderr string) {
	c.Helper()
	if c.warn {
		args = append([]string{"--on-unverified", "warn"}, args...)
	}
	code, stdout, stderr := farmtest.Call(c.Context(), append([]string{command}, args...)...)
	if code != c.wantedStatus() {
		c.Errorf("gavel %s %q: exit status %d, want %d:\n%s%s", command, args, code, c.wantedStatus(), stdout, stderr)
	}
	return stdout, stderr
}

func (c *crossing) begins(command, text, want string) {
	c.Helper()
	if !strings.HasPrefix(text, want) {
		c.Errorf("gavel %s (warn: %v) does not begin with %q:\n%s", command, c.warn, want, text)
	}
}

func (c *crossing) checkReport(command string, r *client.Report) {
	c.Helper()
	if r.Verdict != c.verdict || r.Outcome != c.outcome || r.Conclusion != c.conclusion {
		c.Errorf("gavel %s (warn: %v): the JSON has %q, %q and %q, want %q, %q and %q", command, c.warn, r.Verdict, r.Outcome, r.Conclusion, c.verdict, c.outcome, c.conclusion)
	}
}

// report checks the JSON of a command that prints a build's report.
func (c *crossing) report(command string, args ...string) {
	c.Helper()
	stdout, stderr := c.gavel(command, append([]string{"--json"}, args...)...)
	var r client.Report
	if err := json.Unmarshal([]byte(stdout), &r); err != nil {
		c.Fatalf("gavel %s: %v: %s%s", command, err, stdout, stderr)
	}
	c.checkReport(command, &r)
}

// bothForms checks the text and the JSON of a command that prints a build's report.
func (c *crossing) bothForms(command string, args ...string) {
	c.Helper()
	stdout, _ := c.gavel(command, args...)
	c.begins(command, stdout, c.headline+"  ")
	c.report(command, args...)
}

// replaces checks that a command replaces the file app in dir exactly if its exit status is 0.
func (c *crossing) replaces(command, dir string, do func()) {
	c.Helper()
	files.Write(c, dir, map[string]string{"app": "old"})
	do()
	if got, err := os.ReadFile(filepath.Join(dir, "app")); err != nil || (string(got) != "old") != (c.wantedStatus() == 0) {
		c.Errorf("after gavel %s (warn: %v), app has %q: %v", command, c.warn, got, err)
	}
}

func (c *crossing) submit() {
	c.replaces("submit", ".", func() { c.bothForms("submit", append([]string{"--download"}, submitArguments...)...) })
}

func (c *crossing) download() {
	occupied, fresh := c.TempDir(), filepath.Join(c.TempDir(), "new")
	c.replaces("download", occupied, func() {
		_, stderr := c.gavel("download", c.build, "-o", occupied)
		if c.wantedStatus() == 0 {
			c.begins("download", stderr, "replaced app")
		} else if first, _, _ := strings.Cut(stderr, "\n"); !strings.HasPrefix(first, "gavel: build ") || !strings.Contains(first, c.says) {
			c.Errorf("gavel download does not begin with %q:\n%s", c.says, stderr)
		}
	})
	c.report("download", c.build, "-o", fresh)
	if _, err := os.Stat(filepath.Join(fresh, "app")); (err == nil) != c.files {
		c.Errorf("gavel download into a new directory: %v, want files: %v", err, c.files)
	}
}

// library checks Farm.Download.
func (c *crossing) library(farm *client.Farm) {
	id, err := farm.Build(c.Context(), c.build)
	if err != nil {
		c.Fatal(err)
	}
	to := filepath.Join(c.TempDir(), "new")
	err = farm.Download(c.Context(), id, to)
	if _, absent := os.Stat(to); (err == nil) != (c.status == 0) || (absent == nil) != (c.status == 0) {
		c.Errorf("Farm.Download returns %v, and its directory: %v", err, absent)
	}
}

// jobs checks the text and the JSON of gavel run or gavel release. arguments is called for each of the two.
func (c *crossing) jobs(command string, arguments func() []string) {
	c.Helper()
	stdout, _ := c.gavel(command, arguments()...)
	c.begins(command, stdout, map[int]string{0: "ok ", 1: "FAILED ", 3: "UNVERIFIED ", 5: "FAILED "}[c.wantedStatus()])
	stdout, stderr := c.gavel(command, append(arguments(), "--json")...)
	var result struct {
		ExitStatus int `json:"exit_status"`
		Verdict    client.Conclusion
		Jobs       []struct{ Report *client.Report }
	}
	if err := json.Unmarshal([]byte(stdout), &result); err != nil || len(result.Jobs) != 1 || result.Jobs[0].Report == nil {
		c.Fatalf("gavel %s: %v: %s%s", command, err, stdout, stderr)
	}
	if result.ExitStatus != c.wantedStatus() || result.Verdict != c.conclusion {
		c.Errorf("gavel %s (warn: %v): the JSON has %d and %q, want %q", command, c.warn, result.ExitStatus, result.Verdict, c.conclusion)
	}
	c.checkReport(command, result.Jobs[0].Report)
}

func (c *crossing) run() {
	c.replaces("run", ".", func() { c.jobs("run", func() []string { return nil }) })
}

// release checks gavel release, which has no flag that excuses anything.
func (c *crossing) release() {
	c.warn = false
	var folder string
	c.jobs("release", func() []string {
		folder = filepath.Join(c.TempDir(), "v1")
		return []string{"-o", folder}
	})
	if _, err := os.Stat(folder); (err == nil) != (c.status == 0) {
		c.Errorf("the release's folder: %v", err)
	}
}
