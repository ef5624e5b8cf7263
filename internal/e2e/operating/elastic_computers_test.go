package operating

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"gavel/api/client"
	"gavel/internal/testkit/farmtest"
)

// Three workers of one computer once joined as three machines, and validated each other.
func TestWorkersOfOneComputerJoinAsOneMachine(t *testing.T) {
	t.Parallel()
	f, dir := newFleet(t, 9, time.Hour), t.TempDir()
	begin := func(computer, name string) workerProcess { return f.workerOn(computer, filepath.Join(dir, name), name) }
	stop := func(p workerProcess) {
		_ = p.Process.Signal(syscall.SIGTERM) // it runs
		_ = p.Wait()
	}
	check := func(want int, words string) {
		t.Helper()
		farmtest.Eventually(t, func() bool {
			code, out, _ := farmtest.Call(t.Context(), "cluster", "status", "--check", "--farm", f.Dir)
			return code == want && strings.Contains(out, words)
		}, "gavel cluster status --check ends with %d, and says %q", want, words)
	}

	a, b, c := begin("one", "a"), begin("one", "b"), begin("two", "c")
	for _, p := range []workerProcess{a, b, c} {
		p.arrives(t)
	}
	if w := f.workers(); w["a"].Machine != w["b"].Machine || w["a"].Machine == w["c"].Machine {
		t.Fatalf("a and b share a computer, and c has its own: %+v", w)
	}
	check(client.ExitDone, "pool default")

	// The first computer starts again, and so has a new boot id. The worker c has moved to it.
	stop(a)
	stop(b)
	stop(c)
	begin("one again", "a").arrives(t)
	begin("one again", "c")
	check(client.ExitFailed, "workers a, c share a computer")
	f.Cli(client.ExitDone, "worker", "remove", "c")
	check(client.ExitDone, "pool default")
	begin("one again", "d").arrives(t)
	if w := f.workers(); w["d"].Machine != w["a"].Machine {
		t.Fatalf("d has joined after a restart of the computer of a: %+v", w)
	}

	// A power cut has ended a join before it wrote the configuration.
	interrupted := filepath.Join(dir, "interrupted")
	join := func(computer string) {
		t.Helper()
		line, err := os.ReadFile(f.invitation)
		if err != nil {
			t.Fatal(err)
		}
		c := farmtest.Play(t.Context(), "worker", "join", strings.Fields(string(line))[3], "--dir", interrupted)
		if out, err := farmtest.OnComputer(t, computer, c).CombinedOutput(); err != nil {
			t.Fatalf("the join on %s: %v: %s", computer, err, out)
		}
	}
	join("four")
	if err := os.Remove(filepath.Join(interrupted, "worker.json")); err != nil {
		t.Fatal(err)
	}
	join("four again")
}
