package operating

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"gavel/api/client"
	"gavel/internal/testkit/farmtest"
)

// serve runs a node until the test ends.
func serve(t *testing.T, args ...string) {
	c := farmtest.Play(context.Background(), args...)
	c.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = c.Process.Signal(syscall.SIGTERM), c.Wait() })
}

// An operator works on other machines than the first, whose directories have neither the admin's key
// nor a requester's. Each of these commands once refused that, or gave advice that did not help.
func TestOperatorElsewhere(t *testing.T) {
	farmtest.NeedSandbox(t)
	t.Parallel()
	dir := t.TempDir()
	first, second, worker, own := filepath.Join(dir, "first"), filepath.Join(dir, "second"), filepath.Join(dir, "worker"), filepath.Join(dir, "own")
	out := func(args ...string) string {
		t.Helper()
		code, out, said := farmtest.Call(t.Context(), args...)
		if code != client.ExitDone {
			t.Fatalf("gavel %s: exit status %d: %s", args[0], code, said)
		}
		return strings.TrimSpace(out)
	}
	join := func(invited []string, flags ...string) {
		t.Helper()
		line := out(append([]string{"cluster", "invite", "--farm", first}, invited...)...)
		out(append(strings.Fields(line)[1:], flags...)...)
	}
	out("cluster", "init", "--private", "--dir", first, "--listen", "127.0.0.1:0")
	serve(t, "coordinator", "--config", filepath.Join(first, "coordinator.json"))
	if code, _, stderr := farmtest.Call(t.Context(), "cluster", "status", "--wait", "--farm", first); code != client.ExitDone {
		t.Fatalf("gavel cluster status --wait ends with %d: %s", code, stderr)
	}
	var file struct{ Endpoints []string }
	farmtest.ReadJSON(t, filepath.Join(first, "farm.json"), &file)
	address, admin := "GAVEL_FARM="+file.Endpoints[0], "GAVEL_KEY="+out("keys", "export", filepath.Join(first, "keys", "admin"), "--farm", first)

	if err := os.Mkdir(filepath.Join(dir, "src"), 0o755); err != nil {
		t.Fatal(err)
	}
	says(t, client.ExitUsage, "the farm has no workers", nil, "submit", "--farm", first, "--output", "out", filepath.Join(dir, "src"), "--", "true")

	join([]string{"--worker", "--operator", "acme"}, "--dir", worker, "--name", "w")
	serve(t, "worker", "--config", filepath.Join(worker, "worker.json"))
	farmtest.Eventually(t, func() bool { return out("worker", "list", "--farm", first) != "" }, "the worker does not register")
	says(t, client.ExitDone, "No build needs w", []string{admin}, "worker", "drain", "w", "--farm", worker)
	says(t, client.ExitDone, "takes work again", []string{address, admin}, "worker", "drain", "w", "--undo", "--key", filepath.Join(worker, "key"))
	says(t, client.ExitDone, "No build needs w", []string{address, admin}, "worker", "drain", "w")

	out("keys", "new", own)
	says(t, client.ExitDone, "is open", []string{address, admin}, "account", "open", "alice", "--key", own)
	out("account", "admit", "staff", "--add", "alice", "--farm", first)
	says(t, client.ExitUsage, "gavel keys revoke w", []string{address, admin}, "worker", "remove", "w", "--key", own)
	says(t, client.ExitDone, "gavelkey1_", []string{address, admin}, "keys", "export", own)

	join(nil, "--dir", second, "--listen", "127.0.0.1:0")
	says(t, client.ExitDone, "is revoked", []string{admin}, "keys", "revoke", "w", "--farm", second)
	says(t, client.ExitDone, "w removed", nil, "worker", "list", "--all", "--farm", second)
	says(t, client.ExitDone, "", nil, "builds", "--farm", second)
}
