//go:build itest

package bazel

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"gavel/internal/testkit/farmtest"
)

// The parts share one farm and one server of Bazel, whose start takes most of the time.
func TestGavelBazelBehavesLikeBazel(t *testing.T) {
	f := farmtest.New(t, "--private", "--workers", "3", "--coordinators", "1")
	c := newCheckout(t, f, filepath.Join(f.Dir, "keys", "local"))
	for _, part := range []func(){c.writesTheUsersEvents, c.checksARunWithoutTests, c.endsOnCtrlC, c.needsAFarm} {
		part()
	}
}

// ends runs gavel bazel. It wants an exit status, and a text in what the command prints.
func (c *checkout) ends(want int, text string, args ...string) {
	c.t.Helper()
	if status, said := statusOf(c.t, c.gavel(nil, args...)); status != want || !strings.Contains(said, text) {
		c.t.Errorf("gavel bazel %s ends with %d, want %d and %q:\n%s", strings.Join(args, " "), status, want, text, said)
	}
}

// Bazel writes only the last file of events that is named, and gavel names its own.
func (c *checkout) writesTheUsersEvents() {
	c.ends(0, "all results held", "build", "--build_event_json_file", "events.json", "//:branch")
	events, err := os.ReadFile(filepath.Join(c.dir, "events.json"))
	for _, want := range []string{`"targetCompleted":{"label":"//:branch"`, `"lastMessage":true`} {
		if !strings.Contains(string(events), want) {
			c.t.Errorf("the user's file of events lacks %s (%v)", want, err)
		}
	}
}

// Scripts accept Bazel's status for a run without tests, and ship its files.
func (c *checkout) checksARunWithoutTests() {
	c.ends(statusNoTests, "all results held", "test", "//:notes")
	c.ends(statusNoTests, "because no target is a test", "test", "//:notes")
	c.notes++
	c.ends(statusNotConfirmed, "//:notes", "test", "--strategy=Genrule=local", "//:notes")
}

func (c *checkout) endsOnCtrlC() {
	call := c.gavel(nil, "build", "--subcommands", "//:endless")
	call.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // without a terminal, only gavel can pass the signal on
	var said farmtest.SyncBuffer
	call.Stdout, call.Stderr = &said, &said
	if err := call.Start(); err != nil {
		c.t.Fatal(err)
	}
	farmtest.Eventually(c.t, func() bool {
		return strings.Contains(said.String(), "sleep 600") || strings.Contains(said.String(), "ERROR")
	}, "Bazel starts the action")
	if err := call.Process.Signal(os.Interrupt); err != nil {
		c.t.Fatal(err)
	}
	ended := call.Wait()
	if call.ProcessState.ExitCode() != statusInterrupted {
		c.t.Errorf("after Ctrl-C gavel bazel ends with %v, want the status %d:\n%s", ended, statusInterrupted, &said)
	}
	if err := syscall.Kill(-call.Process.Pid, 0); !errors.Is(err, syscall.ESRCH) { // Bazel's server has a group of its own
		c.t.Errorf("a process outlives gavel bazel: %v", err)
	}
	c.ends(0, "all results held", "--noblock_for_lock", "build", "//:notes")
}

func (c *checkout) needsAFarm() {
	c.farm.Stop()
	c.ends(statusNoFarm, "farm", "build", "//:notes")
}
