package container

import (
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"
)

// The empty id is a part of every cgroup's name. The test lists only its own child, so a fault kills nothing else.
func TestKillIgnoresTheEmptyID(t *testing.T) {
	groups, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		t.Fatal(err)
	}
	own, _, _ := strings.Cut(string(groups), "\n")
	for id, want := range map[string]syscall.Signal{"": syscall.SIGTERM, "gavel-no-such-container": syscall.SIGTERM, own: syscall.SIGKILL} {
		child := exec.Command("sleep", "600")
		if err := child.Start(); err != nil {
			t.Fatal(err)
		}
		killAmong(func() []int { return []int{child.Process.Pid} }, id, time.Minute)
		_ = child.Process.Signal(syscall.SIGTERM) // the child may be dead
		err := child.Wait()
		if child.ProcessState.Sys().(syscall.WaitStatus).Signal() != want {
			t.Errorf("with the id %q the child ends with %v, want the signal %q", id, err, want)
		}
	}
}
