package operating

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"gavel/api/client"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/files"
	"gavel/raftfsm/build"
)

func projectWith(t *testing.T, content map[string]string) string {
	dir := t.TempDir()
	files.Write(t, dir, content)
	files.GitIn(t, dir, "init")
	files.GitIn(t, dir, "add", ".")
	files.GitIn(t, dir, "commit", "-m", "first")
	return dir
}

const noisyJobs = `[jobs.long]
command = '''
awk 'BEGIN { for (i = 0; i < 100000; i++) {
	before = i % 10 == 1 ? "::error::" : i % 10 == 3 ? "\033[0Ksection_end:1:x\r\033[0K\033[31m" : i % 10 == 9 ? "a ##[add-mask]" : ""
	print before " long " i } }'
exit 1
'''

[jobs.short]
matrix.name = ["a", "b", "c"]
command = "for i in $(seq 0 99); do echo \" ::endgroup:: short/{matrix.name} $i\"; done"
`

func TestACILogHasAllLinesAndNoCommandOfABuild(t *testing.T) {
	f := farmtest.New(t, "--coordinators", "1", "--workers", "4", "--private")
	dir := projectWith(t, map[string]string{"gavel.toml": noisyJobs})
	t.Setenv("GITHUB_ACTIONS", "true")
	// The second run comes from the cache, and shows only the failure again.
	for _, want := range []string{"map[long:100000 short/a:100 short/b:100 short/c:100]", "map[long:100000]"} {
		code, stdout, stderr := farmtest.Call(t.Context(), "run", "--farm", f.Dir, "-f", filepath.Join(dir, "gavel.toml"))
		if code != client.ExitFailed || !strings.Contains(stdout, "long 99991") {
			t.Fatalf("status %d: %s", code, stdout)
		}
		var job string
		lines := map[string]int{}
		for line := range strings.Lines(stderr + stdout) {
			title, begins := strings.CutPrefix(line, "::group::output of job ")
			switch {
			case begins && job == "":
				job = strings.TrimSuffix(strings.TrimSpace(title), ", continued")
			case line == "::endgroup::\n" && job != "":
				job = ""
			case strings.HasPrefix(strings.TrimSpace(line), "::") || strings.Contains(line, "##[") || strings.Contains(line, "\x1b[0K"):
				t.Fatalf("a CI service would obey %q", line)
			case job != "" && !strings.Contains(line, fmt.Sprintf(" %s %d", job, lines[job])):
				t.Fatalf("line %d of job %s is %q", lines[job], job, line)
			case job != "":
				lines[job]++
			}
		}
		if fmt.Sprint(lines) != want {
			t.Errorf("the log has the lines %v, want %s", lines, want)
		}
	}
}

// living is a gavel run whose jobs have started.
type living struct {
	*exec.Cmd
	said *farmtest.SyncBuffer
}

// startRun starts gavel run, and waits until so many commands have printed the file "source".
func startRun(t *testing.T, f *farmtest.Farm, dir string, commands int, args ...string) living {
	t.Helper()
	source, err := os.ReadFile(filepath.Join(dir, "source"))
	if err != nil {
		t.Fatal(err)
	}
	r := living{farmtest.Play(t.Context(), append([]string{"run", "--farm", f.Dir, "-f", filepath.Join(dir, "gavel.toml")}, args...)...), &farmtest.SyncBuffer{}}
	r.Stdout, r.Stderr = r.said, r.said
	if err := r.Start(); err != nil {
		t.Fatal(err)
	}
	farmtest.Eventually(t, func() bool { return strings.Count(r.said.String(), string(source)) == commands }, "the commands start: %s", r.said)
	return r
}

func (r living) stop(t *testing.T, signal syscall.Signal) {
	t.Helper()
	if err := r.Process.Signal(signal); err != nil {
		t.Fatal(err)
	}
	if err := r.Wait(); err == nil {
		t.Fatalf("a stopped run has passed: %s", r.said)
	}
}

// buildsOf returns the ids of the account's builds that have no verdict, and how many builds it has in all.
func buildsOf(t *testing.T, f *farmtest.Farm) (underWay []string, all int) {
	t.Helper()
	var builds []client.Recent
	f.Ask(&builds, "status")
	for _, b := range builds {
		if b.Verdict == "" {
			underWay = append(underWay, b.Build)
		}
	}
	slices.Sort(underWay)
	return underWay, len(builds)
}

func TestAStoppedRunCostsNothingTwice(t *testing.T) {
	f := farmtest.New(t, "--coordinators", "1", "--workers", "3", "--private")
	dir := projectWith(t, map[string]string{"source": "edit 0\n", "gavel.toml": `[jobs.long]
matrix.n = [1, 2, 3]
command = "cat source; sleep 54{matrix.n}"
`})
	startRun(t, f, dir, 3).stop(t, syscall.SIGINT)
	first, _ := buildsOf(t, f)
	startRun(t, f, dir, 3).stop(t, syscall.SIGKILL)
	if now, all := buildsOf(t, f); all != 3 || !slices.Equal(now, first) {
		t.Fatalf("after an unchanged run there are %d builds, and under way are %v, want %v", all, now, first)
	}
	for edit, signal := range []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL, syscall.SIGINT} {
		files.Write(t, dir, map[string]string{"source": fmt.Sprintf("edit %d\n", edit+1)})
		startRun(t, f, dir, 3).stop(t, signal)
		if now, _ := buildsOf(t, f); len(now) != 3 {
			t.Fatalf("after edit %d, %d builds are under way", edit+1, len(now))
		}
	}

	t.Chdir(dir)
	f.Cli(client.ExitDone, "cancel", "--stopped", "--key", filepath.Join(f.Dir, "keys", "admin"))
	if now, _ := buildsOf(t, f); len(now) != 3 {
		t.Fatalf("gavel cancel --stopped of another account has left %v", now)
	}
	alive := startRun(t, f, dir, 1, "long/1")
	f.Cli(client.ExitDone, "cancel", "--stopped")
	spared, _ := buildsOf(t, f)
	if len(spared) != 1 {
		t.Fatalf("beside a run with one job, gavel cancel --stopped has left %v", spared)
	}
	files.Write(t, dir, map[string]string{"source": "beside a run that lives\n"})
	startRun(t, f, dir, 1, "long/1").stop(t, syscall.SIGINT)
	if now, _ := buildsOf(t, f); len(now) != 2 || !slices.Contains(now, spared[0]) {
		t.Errorf("a second run has left %v, want its own build and %s", now, spared[0])
	}
	alive.stop(t, syscall.SIGINT)
	f.Cli(client.ExitDone, "cancel", "--stopped")
	if now, _ := buildsOf(t, f); len(now) != 0 {
		t.Errorf("gavel cancel --stopped has left %v", now)
	}
}

func TestCommandsTakeTheNameOfAJobThatRunsInAnotherTerminal(t *testing.T) {
	f := farmtest.New(t, "--coordinators", "1", "--workers", "3", "--private")
	dir := projectWith(t, map[string]string{"source": "the job has begun\n", "gavel.toml": `[jobs.long]
matrix.n = [1, 2]
command = "cat source; sleep 55{matrix.n}"
`})
	run := startRun(t, f, dir, 2)
	t.Chdir(dir)
	var first client.Report
	f.Ask(&first, "status", "long/1")
	f.Cli(client.ExitDone, "logs", "long/1")
	f.Cli(client.ExitDone, "explain", "long/1")
	f.Cli(client.ExitUsage, "logs", "long")
	if both, _ := buildsOf(t, f); !slices.Contains(both, first.Build) {
		t.Fatalf("long/1 is build %s, and under way are %v", first.Build, both)
	}
	f.Cli(client.ExitDone, "cancel", "long/1")
	if left, _ := buildsOf(t, f); len(left) != 1 || left[0] == first.Build {
		t.Fatalf("gavel cancel long/1 has left %v", left)
	}
	f.Cli(client.ExitDone, "cancel", "long")
	if err := run.Wait(); err == nil {
		t.Fatalf("a run whose jobs were cancelled has passed: %s", run.said)
	}
	var after client.Report
	f.Ask(&after, "status", "long/1")
	if after.Build != first.Build {
		t.Errorf("after the run, long/1 is build %s, want %s", after.Build, first.Build)
	}
}

// The job "first" is not cached, so only the notes can keep it from being built again.
func TestAStoppedRunIsTakenUpAfterItsFirstJob(t *testing.T) {
	f := farmtest.New(t, "--coordinators", "1", "--workers", "3", "--private")
	dir := projectWith(t, map[string]string{"source": "edit 0\n", "gavel.toml": `[jobs.first]
command = "cp source made"
outputs = "made"
cache = false

[jobs.second]
needs = "first"
command = "cat made; sleep 543"
`})
	for range 2 {
		startRun(t, f, dir, 1).stop(t, syscall.SIGINT)
	}
	second, all := buildsOf(t, f)
	if all != 2 || len(second) != 1 {
		t.Fatalf("two runs have made %d builds, and under way are %v", all, second)
	}
	files.Write(t, dir, map[string]string{"gavel.toml": "[jobs.first]\ncommand = 'false'\n[jobs.second]\nneeds = 'first'\ncommand = 'true'\n"})
	f.Cli(client.ExitFailed, "run", "-f", filepath.Join(dir, "gavel.toml"))
	f.Until(second[0], func(r *client.Report) bool { return r.Verdict == build.Cancelled.String() })
}

func TestSubmitPutsItsOutputsInPlace(t *testing.T) {
	f := farmtest.New(t, "--coordinators", "1", "--workers", "3", "--private")
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	dir := t.TempDir()
	submit := func(want int, script string) {
		t.Helper()
		code, stdout, stderr := farmtest.Call(t.Context(), "submit", "--farm", f.Dir, "--download", "--output", "out", "--report", "log", dir, "--", "sh", "-ec", script)
		if code != want {
			t.Fatalf("status %d, want %d: %s%s", code, want, stdout, stderr)
		}
	}
	submit(client.ExitDone, "mkdir out; echo one >out/app; touch out/stale")
	submit(client.ExitDone, "mkdir out; echo two >out/app") // mkdir fails if the build gets the earlier outputs
	if _, err := os.Stat(filepath.Join(dir, "out", "stale")); err == nil {
		t.Error("an output of the first build stays")
	}
	submit(client.ExitFailed, "mkdir out; echo three >out/app; echo why >log; false")
	var newest []client.Recent
	f.Ask(&newest, "status")
	f.Cli(client.ExitFailed, "download", newest[0].Build, "-o", dir)
	f.Cli(client.ExitDone, "download", newest[1].Build, "-o", dir)
	has(t, filepath.Join(dir, "out", "app"), "two")
	has(t, filepath.Join(dir, "log"), "why")
}
