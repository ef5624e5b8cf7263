package reapi

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"gavel/internal/testkit/farmtest"
)

// shop is a copy of testdata/bzlmod, with a farm and a server of Bazel.
type shop struct {
	farm     *farmtest.Farm
	dir      string
	startup  []string // Bazel's options
	log      string   // the path of the execution log
	key      string
	accounts int
}

func newShop(t *testing.T) *shop {
	// t.TempDir could not remove the directories that Bazel has made read-only.
	home := must(os.MkdirTemp("", "bazel-"))(t)
	s := &shop{
		farm:    farmtest.New(t, "--private", "--workers", "3", "--coordinators", "1"),
		dir:     filepath.Join(home, "shop"),
		startup: []string{"--output_user_root=" + filepath.Join(home, "out"), "--host_jvm_args=-XX:TieredStopAtLevel=1"},
		log:     filepath.Join(home, "executed.json"),
	}
	if err := os.CopyFS(s.dir, os.DirFS("testdata/bzlmod")); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		s.bazel(t, "shutdown")
		must(exec.Command("sh", "-c", `chmod -R u+w "$1" && rm -rf "$1"`, "sh", home).Output())(t)
	})
	s.changeAccount()
	return s
}

// changeAccount goes on with a new account, which is in no team. The gate passes a local result if the farm has given the account the
// same bytes for the same command. A new account has no such result, and still gets the other steps from the cache.
func (s *shop) changeAccount() {
	s.accounts++
	name := fmt.Sprintf("user-%d", s.accounts)
	s.key = s.farm.Colleagues("firm-of-"+name, name)[0]
}

// bazel runs a plain Bazel, and returns its standard output.
func (s *shop) bazel(t *testing.T, args ...string) string {
	t.Helper()
	var stderr strings.Builder
	call := exec.Command("bazel", slices.Concat(s.startup, args)...)
	call.Dir = s.dir
	call.Stderr = &stderr
	out, err := call.Output()
	if err != nil {
		t.Fatalf("bazel %s: %v\n%s", strings.Join(args, " "), err, &stderr)
	}
	return string(out)
}

// shopRun is a call of gavel bazel that has ended.
type shopRun struct {
	args   []string
	status int
	said   string // both streams
}

func (g shopRun) String() string {
	return fmt.Sprintf("gavel bazel %s ended with %d:\n%s", strings.Join(g.args, " "), g.status, g.said)
}

// gavel runs a command of Bazel, such as build, with gavel bazel.
func (s *shop) gavel(t *testing.T, command string, rest ...string) shopRun {
	t.Helper()
	quiet := []string{"--color=no", "--curses=no", "--noshow_progress", "--show_result=0", "--output_filter=^$"}
	call := farmtest.Play(t.Context(), slices.Concat([]string{"bazel", "--farm", s.farm.Dir, "--key", s.key}, s.startup, []string{command}, quiet, rest)...)
	call.Dir = s.dir
	said, err := call.CombinedOutput()
	if exit := new(exec.ExitError); err != nil && !errors.As(err, &exit) {
		t.Fatal(err)
	}
	return shopRun{args: append([]string{command}, rest...), status: call.ProcessState.ExitCode(), said: string(said)}
}

// cleanBuild deletes all outputs and runs gavel bazel. It also returns the commands that Bazel has logged. After a repair
// these are the commands of the last run.
func (s *shop) cleanBuild(t *testing.T, command string, rest ...string) (shopRun, []loggedCommand) {
	t.Helper()
	s.bazel(t, "clean")
	if err := os.RemoveAll(s.log); err != nil {
		t.Fatal(err)
	}
	g := s.gavel(t, command, append([]string{"--execution_log_json_file=" + s.log}, rest...)...)
	if _, err := os.Stat(s.log); err != nil {
		t.Fatalf("Bazel wrote no execution log: %s", g)
	}
	return g, readExecutionLog(t, s.log)
}

func (g shopRun) wantGreen(t *testing.T) {
	t.Helper()
	if g.status != 0 || !strings.Contains(g.said, "all results held") {
		t.Fatalf("want status 0 and a passed gate, but %s", g)
	}
}

var countedCommands = regexp.MustCompile(`, from (\d+) commands?\)`)

// wantCount demands that the gate has judged as many commands as Bazel has logged.
func (g shopRun) wantCount(t *testing.T, logged []loggedCommand) {
	t.Helper()
	count := countedCommands.FindStringSubmatch(g.said)
	if count == nil || count[1] != strconv.Itoa(len(logged)) {
		t.Errorf("the gate does not count the %d commands of Bazel's log: %s\nThe log has: %q", len(logged), g, logged)
	}
}

// wantRed demands that the gate names each of the local commands, and blames none of the other commands. The status is
// 80, or 81 for a test, which leaves no file to judge.
func (g shopRun) wantRed(t *testing.T, local, all []loggedCommand) {
	t.Helper()
	var faults []string
	if g.status != 80 && (g.status != 81 || !local[0].isTest()) {
		faults = append(faults, "the status is wrong")
	}
	lines := strings.Split(g.said, "\n")
	for _, c := range all {
		isLocal := slices.ContainsFunc(local, func(l loggedCommand) bool { return l.makes(c.ListedOutputs[0]) })
		isNamed := slices.ContainsFunc(lines, c.isNamedIn)
		if isLocal && !isNamed {
			faults = append(faults, "the gate does not name the local "+c.String())
		}
		if !isLocal && isNamed {
			faults = append(faults, "the gate blames the honest "+c.String())
		}
	}
	if advice := "--strategy=" + local[0].Mnemonic + "=remote"; !strings.Contains(g.said, advice) {
		faults = append(faults, "the gate does not advise "+advice)
	}
	if faults != nil {
		t.Errorf("%s\n%s", strings.Join(faults, "\n"), g)
	}
}
