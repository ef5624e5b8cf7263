package e2e

import (
	"context"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/longtest"
)

// Each script of testdata/cases does something that users do on an ordinary day. It gets the
// program and a running farm. It exits with 0 if gavel was right, 1 if it was wrong, and 2 if
// the case could not be tried.
func TestEverydayCases(t *testing.T) {
	longtest.Long(t)
	t.Parallel()
	scripts, err := filepath.Glob("../../testdata/cases/*.sh")
	if err != nil || len(scripts) == 0 {
		t.Fatalf("no cases: %v", err)
	}
	binary := builtBinary(t)
	f := farmtest.New(t, "--coordinators", "1") // subtests share it: its cleanup waits for them
	for _, script := range scripts {
		t.Run(strings.TrimSuffix(filepath.Base(script), ".sh"), func(t *testing.T) {
			t.Parallel()
			ctx, cancel := context.WithTimeout(t.Context(), 2*farmtest.FarmTimeout)
			defer cancel()
			c := exec.CommandContext(ctx, script, binary, f.Dir)
			// The processes that a script started end with it, because some are farms.
			c.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
			c.Cancel = func() error { return syscall.Kill(-c.Process.Pid, syscall.SIGTERM) }
			c.WaitDelay = 30 * time.Second
			out, err := c.CombinedOutput()
			if err != nil {
				t.Errorf("%v: %s", err, out)
			}
		})
	}
}
