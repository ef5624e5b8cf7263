package operating

import (
	"context"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"gavel/api/client"
	"gavel/internal/testkit/farmtest"
	"gavel/raftfsm/build"
)

// The first machine of a real farm has the admin's key, so it switches a private farm. A farm with prices waits.
func TestUpSwitchesOnlyAPrivateFarmOfSeveralMachines(t *testing.T) {
	farmtest.NeedSandbox(t)
	t.Parallel()
	for _, c := range []struct {
		private, says string
		check         int
	}{
		{"--private", "has switched from rules 12", client.ExitDone},
		{"--private=false", "has not switched: a switch changes the open leases", client.ExitFailed},
	} {
		dir, said := filepath.Join(t.TempDir(), "farm"), new(farmtest.SyncBuffer)
		up := farmtest.Play(context.Background(), "up", "--machines", "8", c.private, "--farm", dir, "--listen", "127.0.0.1:0")
		up.Env, up.Stderr = append(up.Env, farmtest.Under(build.RulesFair)), said
		noError(t, up.Start())
		t.Cleanup(func() { _, _ = up.Process.Signal(syscall.SIGTERM), up.Wait() })
		farmtest.Eventually(t, func() bool { return strings.Contains(said.String(), c.says) }, "gavel up says %q: %s", c.says, said)
		if code, out, _ := farmtest.Call(t.Context(), "cluster", "status", "--check", "--farm", dir); code != c.check {
			t.Errorf("with %s, gavel cluster status --check ends with %d: %s", c.private, code, out)
		}
	}
}
