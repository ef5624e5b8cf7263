package operating

import (
	"context"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"gavel/api/client"
	"gavel/internal/testkit/farmtest"
)

// A new coordinator replaces the first one. The earlier build must then come
// from copies, and the next build has no majority without the new coordinator.
func TestCoordinatorJoinsAFarmOfGavelUp(t *testing.T) {
	t.Parallel()
	f, dir := farmtest.New(t, "--private", "--coordinators", "2", "--workers", "3"), t.TempDir()
	old := f.Submit("echo old | tee out").Report(client.ExitDone)
	join := append(strings.Fields(f.Cli(0, "cluster", "invite"))[1:], "--dir", dir, "--listen", "127.0.0.1:0", "--name", "new")
	if code, _, said := farmtest.Call(t.Context(), join...); code != 0 {
		t.Fatalf("joining: exit status %d: %s", code, said)
	}
	c := farmtest.Play(context.Background(), "coordinator", "--config", filepath.Join(dir, "coordinator.json"))
	c.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = c.Process.Signal(syscall.SIGTERM), c.Wait() })
	f.Cli(0, "cluster", "status", "--wait")
	f.Cli(0, "cluster", "remove", "coordinator-1")
	if got := f.Cli(0, "logs", old.Build); got != "old\n" {
		t.Errorf("the earlier build's log is %q", got)
	}
	f.Cli(0, "download", old.Build, "-o", t.TempDir())
	f.Submit("echo new > out").Report(client.ExitDone)
	f.Audits()
}
