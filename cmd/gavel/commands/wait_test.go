//go:build linux

package commands_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/internal/testkit/farmtest"
)

// Ctrl-C ends gavel submit and not the build. The command that the last message names comes back
// to it.
func TestInterruptedSubmit(t *testing.T) {
	t.Parallel()
	f := farmtest.New(t, "--coordinators", "1", "--workers", "3", "--private")
	s := f.Submit("sleep 2; echo there > out")
	id := <-s.Taken
	if err := s.Cmd.Process.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}
	_ = s.Cmd.Wait() // its status is looked at below
	if code := s.Cmd.ProcessState.ExitCode(); code != client.ExitInterrupted {
		t.Errorf("exit status %d, want %d", code, client.ExitInterrupted)
	}
	again := regexp.MustCompile("`gavel (wait [^`]*)`").FindStringSubmatch(strings.ReplaceAll(s.Stderr.String(), "\n", " "))
	if again == nil {
		t.Fatalf("it does not say how to come back: %s", s.Stderr)
	}
	code, out, stderr := farmtest.Call(t.Context(), strings.Fields(again[1])...)
	if code != client.ExitDone || !strings.Contains(out, id) {
		t.Errorf("gavel %s: exit status %d: %s%s", again[1], code, out, stderr)
	}
}

// Three stopped runs left nine builds, and cancel took one id.
func TestCancelSeveralBuildsAndAllOfOnesOwn(t *testing.T) {
	t.Parallel()
	f := farmtest.New(t, "--coordinators", "1", "--private", "--workers", "3")
	run := func(code int, args ...string) string {
		t.Helper()
		got, stdout, stderr := farmtest.Call(t.Context(), append([]string{args[0], "--farm", f.Dir}, args[1:]...)...)
		if got != code {
			t.Fatalf("gavel %s: exit status %d, want %d: %s%s", strings.Join(args, " "), got, code, stdout, stderr)
		}
		return strings.TrimSpace(stdout)
	}
	var ids []string
	for _, seconds := range []string{"601", "602", "603", "604", "605"} {
		ids = append(ids, run(client.ExitDone, "submit", "--detach", "--output", "out", t.TempDir(), "--", "sleep", seconds))
	}
	wantCancelled := func(n int) {
		t.Helper()
		for i, id := range ids {
			r := new(client.Report)
			f.Ask(r, "status", id)
			if (r.Verdict == "cancelled") != (i < n) {
				t.Fatalf("build %d has the verdict %q, want the first %d cancelled", i, r.Verdict, n)
			}
		}
	}
	run(client.ExitUsage, "cancel", "--all", ids[0])
	run(client.ExitDone, "cancel", "--all", "--key", filepath.Join(f.Dir, "keys", "admin"))
	wantCancelled(0)
	run(client.ExitUsage, "cancel", ids[0][:8], "no-id", ids[1])
	wantCancelled(2)
	run(client.ExitDone, "cancel", "--all")
	wantCancelled(5)
	run(client.ExitDone, "cancel", "--all")
}
