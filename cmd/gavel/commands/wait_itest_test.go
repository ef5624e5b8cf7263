//go:build itest || race

package commands_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/files"
)

// Somebody with a key of their own submits, waits, and reads the results of their builds.
// logs, cancel and download once worked only for the farm's requester, and nothing could wait
// for a build of --detach.
func TestBuildsOfAnotherAccount(t *testing.T) {
	t.Parallel()
	f := farmtest.New(t, "--coordinators", "1", "--workers", "6")
	key := filepath.Join(t.TempDir(), "mykey")
	run := func(code int, args ...string) (stdout, stderr string) {
		t.Helper()
		got, stdout, stderr := farmtest.Call(t.Context(), append(args, "--farm", f.Dir)...)
		if got != code {
			t.Fatalf("gavel %s: exit status %d, want %d: %s%s", strings.Join(args, " "), got, code, stdout, stderr)
		}
		return stdout, stderr
	}
	if code, _, stderr := farmtest.Call(t.Context(), "keys", "new", key); code != client.ExitDone {
		t.Fatal(stderr)
	}
	run(client.ExitDone, "account", "open", "alice", "--key", key)
	run(client.ExitDone, "account", "mint", "alice", "100")
	project := t.TempDir()
	detached := func(script string) string {
		t.Helper()
		files.Write(t, project, map[string]string{"build.sh": script})
		got, id, stderr := farmtest.Call(t.Context(), "submit", "--farm", f.Dir, "--key", key, "--detach", "--output", "out", "--output", "two", project, "--", "sh", "build.sh")
		if got != client.ExitDone {
			t.Fatal(stderr)
		}
		return strings.TrimSpace(id)
	}
	good, bad := detached("echo hello; sleep 5; echo 1 > out; echo 2 > two"), detached("echo almost; echo 1 > out")
	if _, stderr := run(client.ExitUnverified, "wait", good, "--key", key, "--timeout", "100ms"); !strings.Contains(stderr, "waits again") {
		t.Errorf("after --timeout it says %s", stderr)
	}
	stdout, _ := run(client.ExitFailed, "wait", good, bad[:10], "--key", key, "--json")
	var reports []client.Report
	for d := json.NewDecoder(strings.NewReader(stdout)); d.More(); {
		var r client.Report
		if err := d.Decode(&r); err != nil {
			t.Fatal(err)
		}
		reports = append(reports, r)
	}
	if len(reports) != 2 || reports[0].Build != good || reports[1].Build != bad {
		t.Fatalf("reports: %s", stdout)
	}
	if r := reports[1]; !slices.Equal(r.MissingOutputs, []string{"two"}) || !strings.Contains(r.Reason, "two") || !slices.Contains(r.LogEnd, "almost") {
		t.Errorf("of a missing output it says %+v", r)
	}
	run(client.ExitDone, "wait", good, "--key", key)
	if log, _ := run(client.ExitDone, "logs", good, "--key", key); log != "hello\n" {
		t.Errorf("the log is %q", log)
	}
	run(client.ExitUsage, "logs", good) // is another account's
	for _, args := range [][]string{{"wait", good}, {"status", good}, {"download", good, "-o", filepath.Join(t.TempDir(), "o")}} {
		if _, stderr := run(client.ExitUsage, args...); !strings.Contains(stderr, "--key") {
			t.Errorf("%s of another account's build says %s", args[0], stderr)
		}
	}
	if _, stderr := run(client.ExitUsage, "cancel", good, "--key", key); !strings.Contains(stderr, "it has ended already") {
		t.Errorf("cancel says %s", stderr)
	}
	inputs := filepath.Join(t.TempDir(), "inputs")
	run(client.ExitDone, "download", good, "--key", key, "--inputs", inputs)
	if _, err := os.Stat(filepath.Join(inputs, "blobs")); err != nil {
		t.Error(err)
	}
	for name, others := range map[string]bool{"": true, "farm.json": true, "genesis.bin": true, "keys": false, "store": false, "worker-1": false, "coordinator-1": false} {
		if info, err := os.Stat(filepath.Join(f.Dir, name)); err != nil || info.Mode().Perm()&0o004 != 0 != others {
			t.Errorf("%q: %v, %v; others may read it: want %v", name, info.Mode(), err, others)
		}
	}
}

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
