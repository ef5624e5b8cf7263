package e2e

import (
	"bufio"
	"context"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"

	"gavel/api/client"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/machineneeds"
)

// A build opened the admin's key and the owner's files if they lay below /usr, as in a container's /usr/src/app.
func TestAFarmDoesNotStartWhereBuildsWouldReadItsKeysOrHome(t *testing.T) {
	machineneeds.Root(t)
	for _, c := range []struct{ name, prepare, farm, home, refusal string }{
		{"the farm", "", "/usr/src/farm", "", "the keys"},
		{"a link to the farm", "ln -s /usr/src link", "link/farm", "", "the keys"},
		{"a link to the keys", "mkdir farm /usr/src/keys; ln -s /usr/src/keys farm", "farm", "", "the keys"},
		{"a mount of the farm", "mkdir farm; mount --bind farm /usr/src", "farm", "", "the keys"},
		{"a mount of the keys", "mkdir -p farm/keys; mount --bind farm/keys /usr/src", "farm", "", "the keys"},
		{"the farm in a mount", "mkdir mounted; mount --bind /usr/src mounted", "mounted/farm", "", "the keys"},
		{"the home", "", "farm", "/usr/src", "your home"},
		{"a link to the home", "ln -s /usr/src link", "farm", "link", "your home"},
		{"a mount of the home", "mkdir home; mount --bind home /usr/src", "farm", "home", "your home"},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := newMachine(t)
			if c.home != "" {
				m.operator.env = append(m.operator.env, "HOME="+m.operator.path(c.home))
			}
			prepare := "mount -t tmpfs test /usr/src\n" + c.prepare + "\nchown -R --reference=notes . /usr/src"
			args := slices.Concat(m.launcher(prepare), []string{"gavel", "up", "--private", "--coordinators", "1", "--workers", "3", "--listen", "127.0.0.1:0", "--farm", c.farm})
			ctx, stop := context.WithTimeout(t.Context(), farmtest.FarmTimeout)
			defer stop()
			up := exec.CommandContext(ctx, args[0], args[1:]...)
			up.Cancel = func() error { return up.Process.Signal(syscall.SIGTERM) }
			up.Dir = m.operator.home
			var said strings.Builder
			up.Stderr = &said
			out := bufio.NewScanner(must(up.StdoutPipe())(t))
			check(t, up.Start())
			if out.Scan() {
				t.Errorf("gavel up prints %q", out.Text())
				stop()
			}
			err := up.Wait()
			if up.ProcessState.ExitCode() != client.ExitUsage || !strings.Contains(said.String(), "so they could read "+c.refusal) {
				t.Errorf("gavel up ends with %v: %s", err, &said)
			}
		})
	}
}
