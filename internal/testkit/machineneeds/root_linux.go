package machineneeds

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"sync"
	"testing"

	"golang.org/x/sys/unix"

	"gavel/internal/testkit/longtest"
)

// Root begins a test that mounts, or acts as another user.
func Root(tb testing.TB) {
	tb.Helper()
	if !longtest.Quick() { // a quick run skips the test on every machine
		dependOnMachine()
	}
	skipUnless(tb, "root", TryRoot())
	longtest.Integration(tb)
}

// TryRoot returns why Root would skip a test, or nil. It is for a TestMain. Root in an ordinary container does not count.
func TryRoot() error {
	if uid := os.Geteuid(); uid != 0 {
		return fmt.Errorf("it runs as user %d", uid)
	}
	var sets [2]unix.CapUserData
	if err := unix.Capget(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &sets[0]); err != nil {
		return err
	}
	if sets[0].Effective&(1<<unix.CAP_SYS_ADMIN) == 0 {
		return errors.New("this root lacks CAP_SYS_ADMIN")
	}
	return nil
}

// Docker begins a test that uses this machine's Docker engine. The sandbox docker also needs root.
func Docker(tb testing.TB) {
	tb.Helper()
	skipUnless(tb, "Docker", engine())
	Root(tb)
}

var engine = sync.OnceValue(func() error {
	if err := exec.Command("docker", "version").Run(); err != nil {
		return fmt.Errorf("docker version: %w", err)
	}
	return nil
})
