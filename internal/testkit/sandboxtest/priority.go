package sandboxtest

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// yielding looks from outside at the priority of a command that yields, and of the next one.
func yielding(t *testing.T, h *harness) {
	for _, yields := range []bool{true, false} {
		mark := marker(t)
		s := h.spec(t, "sleep "+mark+"; true", nil)
		s.Account = "one"
		until, wanted := context.WithCancel(t.Context())
		if yields {
			s.Yield = until
		}
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() {
			_, err := h.r.Run(ctx, s)
			ended <- err
		}()
		if byPolicy := awaitPriority(t, mark, yields); yields && !byPolicy { // only a privileged process can leave SCHED_IDLE
			wanted()
			awaitPriority(t, mark, false)
		}
		wanted()
		stop()
		if err := <-ended; !errors.Is(err, context.Canceled) {
			t.Fatalf("the command ended with %v", err)
		}
	}
}

// awaitPriority waits until the sleep with a marker has the lowest priority or the usual one. It returns whether that
// is by the process's policy, and not by its cgroup.
func awaitPriority(t *testing.T, mark string, low bool) (byPolicy bool) {
	t.Helper()
	for giveUp := time.Now().Add(timeout / 2); time.Now().Before(giveUp); time.Sleep(10 * time.Millisecond) {
		lines, _ := filepath.Glob("/proc/[0-9]*/cmdline") // the pattern is valid
		for _, file := range lines {
			if line, _ := os.ReadFile(file); string(line) != "sleep\x00"+mark+"\x00" {
				continue
			}
			pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(file)))
			attributes, err := unix.SchedGetAttr(pid, 0)
			if byPolicy = err == nil && attributes.Policy == unix.SCHED_IDLE; err == nil && low == (byPolicy || inLowGroup(pid)) {
				return byPolicy
			}
		}
	}
	t.Errorf("no command was seen whose priority is low: %v", low)
	return false
}

// inLowGroup returns whether a process's cgroup has the least share of the processors.
func inLowGroup(pid int) bool {
	groups, _ := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/cgroup")
	for line := range strings.Lines(string(groups)) {
		f := strings.SplitN(strings.TrimSpace(line), ":", 3)
		for file, low := range map[string]string{"cpu.idle": "1\n", "cpu.weight": "1\n", "cpu.shares": "2\n"} {
			if value, _ := os.ReadFile(filepath.Join("/sys/fs/cgroup", f[1], f[2], file)); string(value) == low {
				return true
			}
		}
	}
	return false
}
