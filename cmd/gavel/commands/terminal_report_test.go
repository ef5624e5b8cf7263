//go:build linux

package commands_test

import (
	"context"
	"encoding/json"
	"os"
	"regexp"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/internal/testkit/farmtest"
)

const (
	green = "\x1b[" + cli.Green + "m"
	// printedByJob has a title, a colour that stays on, and a cursor movement.
	printedByJob = "one\n\x1b]0;title\a\x1b[35mtwo\x1b[2J\nthree"
	terminalJobs = `[jobs.good]
command = "echo fine; echo 1 >out"
outputs = ["out"]
[jobs.bad]
command = "seq 40; cat printed; exit 3"
[jobs.after]
needs = ["bad"]
command = "true"
`
)

var (
	statusLines = regexp.MustCompile("(?m)^.*\r\x1b\\[K")
	colours     = regexp.MustCompile("\x1b\\[[0-9;]*m")
)

// check runs gavel on a terminal, matches the text that stays on it, and returns that text with its colours.
func check(t *testing.T, wantCode int, want string, args ...string) string {
	t.Helper()
	code, raw := farmtest.OnTerminal(t, args...)
	screen := statusLines.ReplaceAllString(raw, "")
	text := colours.ReplaceAllString(screen, "")
	if code != wantCode || !regexp.MustCompile(want).MatchString(text) || strings.ContainsAny(text, "\x1b\a\r") {
		t.Errorf("gavel %q: exit status %d, want %d and %q:\n%q", args, code, wantCode, want, raw)
	}
	for line := range strings.FieldsFuncSeq(strings.ReplaceAll(raw, "\x1b[K", ""), func(r rune) bool { return r == '\r' || r == '\n' }) {
		if cli.ShownWidth(line) > cli.UsualColumns && strings.Contains(strings.TrimSpace(line), " ") && !strings.Contains(line, "`") {
			t.Errorf("gavel %q: %q is too wide", args, line)
		}
	}
	return screen
}

func TestQuietTerminal(t *testing.T) {
	t.Setenv("TERM", "xterm")
	t.Setenv("NO_COLOR", "")
	t.Setenv("BROWSER", "false")
	f := farmtest.New(t, "--coordinators", "1", "--private", "--workers", "4")
	t.Setenv("GAVEL_FARM", f.Dir)
	t.Chdir(t.TempDir())
	for name, text := range map[string]string{"printed": printedByJob, "gavel.toml": terminalJobs} {
		if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	submit := func(script string, flags ...string) []string {
		return append(append([]string{"submit"}, flags...), ".", "--", "sh", "-c", script)
	}
	const link = `link     http://\S+/build/\w{12}\n`

	good := submit("cat printed; echo 1 >out", "--output", "out", "--cache")
	screen := check(t, client.ExitDone, `^one\ntwo\nthree\n\npassed   build .*\ntrust    reproduced by 2\ntime     [\d.]+ s\noutputs  out \(2 bytes\).*\n`+link+`$`, good...)
	if !strings.Contains(screen, "\x1b[35mthree\x1b[0m\n\n"+green+"passed") {
		t.Errorf("the colours are %q", screen)
	}
	id := regexp.MustCompile(`/build/(\w+)`).FindStringSubmatch(screen)[1]
	check(t, client.ExitDone, `\ntime     from the cache`, good...)
	check(t, client.ExitDone, `^one\n(.*\n){7}`+link+`$`, "wait", id)
	screen = check(t, client.ExitFailed, `\n40\n(\s*word){40}\n\nfailed   build .*\ntrust .*\ntime .*\n`+link+`error    the command exited with status 3\n$`,
		submit("seq 40; echo $(yes word | head -40); exit 3")...)
	if strings.Contains(screen, green) {
		t.Errorf("a failure is green: %q", screen)
	}

	check(t, client.ExitFailed, `(?s)drawn to build it again.*\n    two\n.*built again by`, submit("cat printed; exit 1", "-v")...)
	check(t, client.ExitFailed, `^$`, submit("echo no; exit 1", "-q")...)
	check(t, client.ExitUsage, `no pool "none"`, submit("true", "-q", "--pool", "none")...)
	check(t, client.ExitUsage, `write -- before`, "submit", ".", "pytest", "-q")
	var report client.Report
	if out := f.Cli(client.ExitDone, "wait", id, "-q", "--json"); json.Unmarshal([]byte(out), &report) != nil || !strings.HasPrefix(report.Build, id) {
		t.Errorf("-q --json prints %q", out)
	}
	if out := f.Cli(client.ExitDone, "wait", id); !strings.HasPrefix(out, "agreed  "+id) || strings.Contains(out, "three") {
		t.Errorf("a pipe gets %q", out)
	}

	check(t, client.ExitDone, `^one\ntwo\nthree\n$`, "logs", id)
	check(t, client.ExitDone, `^two\nthree\n$`, "logs", id, "--tail", "2", "-f")
	if all, last := f.Cli(client.ExitDone, "logs", id), f.Cli(client.ExitDone, "logs", id, "--tail", "1"); all != printedByJob || last != "three" {
		t.Errorf("a pipe gets the log %q, and the last line %q", all, last)
	}

	t.Setenv("CI", "true")
	check(t, client.ExitDone, `\nhttp://[^\s?]+/build/`+id+`\n$`, "status", id, "--web")
	t.Setenv("CI", "")
	if link := f.Cli(client.ExitDone, "status", id, "--web"); strings.Contains(link, "?") {
		t.Errorf("a pipe gets the link %s", link)
	}
	check(t, client.ExitDone, `\nhttp://\S+/login\?link=\w+&page=/build/`+id+`\n$`, "status", id, "--web")
	check(t, client.ExitDone, `\nno browser could be started. The page is\s+http`, submit("true", "--web", "-q")...)
	t.Setenv("BROWSER", `sh -c 'echo "$0" >opened'`)
	check(t, client.ExitDone, `^coordinator-1 got your log key[^/]*$`, "status", id, "--web")
	farmtest.Eventually(t, func() bool {
		opened, _ := os.ReadFile("opened") // the browser may not have written it yet
		return strings.HasSuffix(string(opened), "/build/"+id+"\n")
	}, "the browser got no link")

	check(t, client.ExitFailed, `(?s)good  \| fine\n.*\n  40\n  one\n  two\n  three\n.*\nfailed   1 of 3 jobs: bad; 1 skipped\ntrust    reproduced by 2\ntime     \w+\noutputs  out\n`+link+`error    bad: the command exited with status 3\n$`, "run")
	check(t, client.ExitDone, `\npassed   1 job\ntrust .*\ntime .*1 job from the cache\n`, "run", "good")
	check(t, client.ExitFailed, `^$`, "run", "-q")
	check(t, client.ExitUsage, `no pool "none"`, "run", "-q", "--pool", "none")

	t.Setenv("NO_COLOR", "1")
	if screen := check(t, client.ExitDone, `^one\ntwo\n`, "wait", id); strings.Contains(screen, "\x1b") {
		t.Errorf("with NO_COLOR: %q", screen)
	}

	// The output comes while the command runs, and an interrupt leaves the build running.
	slow := strings.TrimSpace(f.Cli(client.ExitDone, submit("echo begun; sleep 600", "--detach")...))
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	code, raw := farmtest.WatchTerminal(ctx, t, func(line string) {
		if strings.Contains(line, "begun") {
			interrupt()
		}
	}, "wait", slow, "--timeout", "2m")
	if code != client.ExitInterrupted || !strings.Contains(raw, "`gavel wait "+slow[:12]) {
		t.Errorf("interrupted: exit status %d: %q", code, raw)
	}
	f.Cli(client.ExitDone, "cancel", slow)
}
