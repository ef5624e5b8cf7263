//go:build linux

package docker

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/moby/moby/client"

	"gavel/sandbox"
	"gavel/sandbox/container"
	"gavel/sandbox/container/pid1"
)

// shell returns a Spec that runs a script over an empty tree, and its log.
func shell(t testing.TB, root, script string) (sandbox.Spec, *bytes.Buffer) {
	t.Helper()
	log := &bytes.Buffer{}
	return sandbox.Spec{
		Root: root, Argv: []string{"/bin/sh", "-c", script},
		InputDir: t.TempDir(), OutputDir: t.TempDir(), Log: log,
	}, log
}

func mustRun(t testing.TB, r *Runner, s sandbox.Spec) sandbox.Result {
	t.Helper()
	res, err := r.Run(context.Background(), s)
	if err != nil {
		t.Fatalf("running %q: %v", s.Argv, err)
	}
	return res
}

func TestImageConfigHasNoEffect(t *testing.T) {
	needEngine(t)
	r := newRunner(t)
	closing(t, r)
	s, log := shell(t, stubborn, `cat /var/data/file; pwd
		for d in /var/data /scratch; do { echo x > $d/new; } 2>/dev/null && echo "$d is writable"; done
		env | grep -E 'IMAGE|evil'; ls /tmp; id -u`)
	mustRun(t, r, s)
	if want := "kept\n/build\n65534\n"; log.String() != want {
		t.Errorf("saw %q, want %q", log, want)
	}
	noLeftovers(t, r)
}

func TestNothingOfTheEngineInside(t *testing.T) {
	needEngine(t)
	r := newRunner(t)
	closing(t, r)
	s, log := shell(t, busybox, "find / -name '*.sock' 2>/dev/null; cat /proc/self/cgroup | sed 's/.*://' | sort -u; grep -c . /etc/resolv.conf; true")
	mustRun(t, r, s)
	if strings.Contains(log.String(), "sock") || strings.Contains(log.String(), "docker") {
		t.Errorf("shows the engine:\n%s", log)
	}
}

func TestHostNetwork(t *testing.T) {
	needEngine(t)
	r := newRunner(t)
	closing(t, r)
	const script = "sed '1,2d;s/:.*//;s/ //g' /proc/net/dev | sort | tr '\\n' ' '; uname -n"
	s, log := shell(t, busybox, script)
	s.Network = true
	mustRun(t, r, s)
	entries, err := os.ReadDir("/sys/class/net")
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if _, err := os.Stat(filepath.Join("/sys/class/net", e.Name(), "address")); err == nil && !strings.Contains(log.String(), e.Name()+" ") {
			t.Errorf("does not see the host's %s: %s", e.Name(), log)
		}
	}
	if !strings.HasSuffix(log.String(), " gavel\n") {
		t.Errorf("host name: %s", log)
	}
}

func TestLargeCommand(t *testing.T) {
	needEngine(t)
	r := newRunner(t)
	closing(t, r)
	s, log := shell(t, busybox, "")
	s.Argv = []string{"/bin/sh", "-c", `echo $# ${#V0}`}
	for i := range 10 {
		s.Argv = append(s.Argv, strings.Repeat("a", 80_000))
		s.Env = append(s.Env, fmt.Sprintf("V%d=%s", i, strings.Repeat("v", 80_000)))
	}
	if res := mustRun(t, r, s); res.Status != sandbox.Exited || log.String() != "9 80000\n" {
		t.Errorf("%+v, log %q", res, log)
	}
}

func TestSmallestLimits(t *testing.T) {
	needEngine(t)
	r := newRunner(t)
	closing(t, r)
	s, log := shell(t, busybox, "sed -n 's/^Threads:.//p' /proc/1/status")
	s.Limits = sandbox.Limits{MemoryBytes: 16 << 20, Pids: 2, DiskBytes: 1 << 20, CPUMillis: 50}
	res := mustRun(t, r, s)
	threads, err := strconv.Atoi(strings.TrimSpace(log.String()))
	if res.Status != sandbox.Exited || err != nil || threads > pid1.Threads {
		t.Errorf("%+v, PID 1 has %s threads, want at most %d", res, log, pid1.Threads)
	}
}

func TestUnknownImage(t *testing.T) {
	needEngine(t)
	r := newRunner(t)
	closing(t, r)
	ghost := "sha256:" + strings.Repeat("0", 64)
	check := func(id string) {
		t.Helper()
		s, _ := shell(t, id, "true")
		_, err := r.Run(context.Background(), s)
		if want := "engine has no image " + id; !errors.Is(err, sandbox.ErrRefused) || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want %q", err, want)
		}
	}
	check(ghost)
	// An image that was there when its config was read, and is not any more.
	r.images.Add(ghost, imageFacts{id: ghost})
	check(ghost)
	if r.images.Contains(ghost) {
		t.Error("still thinks it knows the image")
	}
	noLeftovers(t, r)
}

func TestRootsAreImageIDs(t *testing.T) {
	needEngine(t)
	r := newRunner(t)
	closing(t, r)
	roots, err := r.Roots(context.Background())
	if err != nil {
		t.Fatal(err)
	}
	for i, id := range roots {
		if i > 0 && roots[i-1] >= id {
			t.Errorf("not sorted: %s before %s", roots[i-1], id)
		}
	}
	for _, id := range []string{busybox, stubborn} {
		if !strings.Contains(strings.Join(roots, " "), id) {
			t.Errorf("%s is not among %q", id, roots)
		}
	}
	if len(roots) != 2 {
		t.Errorf("the roots are %q, want only the two images of the configuration", roots)
	}
}

// The memory of files in /tmp belongs to no process, so the kernel kills all processes.
const fillMemoryWithFiles = "dd if=/dev/zero of=/tmp/big bs=1048576 count=200; dd if=/dev/zero of=/tmp/more bs=1048576 count=200; sleep 100"

func wantFirstProcessKilledForMemory(t *testing.T, r *Runner) {
	t.Helper()
	s, log := shell(t, busybox, fillMemoryWithFiles)
	s.Limits = sandbox.Limits{MemoryBytes: 16 << 20, DiskBytes: 1 << 30, TimeMillis: 20_000}
	if res := mustRun(t, r, s); res.Status != sandbox.OOM || !strings.Contains(res.Detail, "16777216") {
		t.Errorf("%+v, log %q", res, log)
	}
}

// If the kernel kills PID 1 itself for memory, there is no report.
func TestFirstProcessKilledForMemory(t *testing.T) {
	needEngine(t)
	r := newRunner(t)
	closing(t, r)
	wantFirstProcessKilledForMemory(t, r)
	noLeftovers(t, r)
}

// The engine now and then misses that kill. The worker then gave the build up, which can cost stake.
func TestEngineMissesTheKillForMemory(t *testing.T) {
	needEngine(t)
	p := newProxy(t)
	p.rewriteAnswers(`"OOMKilled":true`, `"OOMKilled":null`)
	r := newRunner(t, func(c *Config) { c.Host = p.host })
	closing(t, r)
	wantFirstProcessKilledForMemory(t, r)
}

// The kill of another build for memory does not make a kill from outside look like one.
func TestKilledFromOutside(t *testing.T) {
	needEngine(t)
	r := newRunner(t)
	closing(t, r)
	neighbour, _ := shell(t, busybox, fillMemoryWithFiles)
	neighbour.Limits = sandbox.Limits{MemoryBytes: 16 << 20, DiskBytes: 1 << 30, TimeMillis: 20_000}
	s, _ := shell(t, busybox, "echo ready; sleep 1000000")
	log := newSignal("ready")
	s.Log = log
	go func() {
		<-log.seen
		victims := r.currentRuns()
		if res, err := r.Run(context.Background(), neighbour); err != nil || res.Status != sandbox.OOM {
			t.Errorf("the neighbour ends with %+v, %v", res, err)
		}
		for run := range victims {
			if _, err := r.engine.ContainerKill(context.Background(), containerName(run), client.ContainerKillOptions{Signal: "KILL"}); err != nil {
				t.Error(err)
			}
		}
	}()
	_, err := r.Run(context.Background(), s)
	if !errors.Is(err, sandbox.ErrUnavailable) || !strings.Contains(err.Error(), "from outside") {
		t.Errorf("error %v", err)
	}
	noLeftovers(t, r)
}

// currentRuns returns a copy, for tests that act like an administrator.
func (r *Runner) currentRuns() map[string]bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	runs := map[string]bool{}
	for run := range r.runs {
		runs[run] = true
	}
	return runs
}

func TestClosed(t *testing.T) {
	needEngine(t)
	r := newRunner(t)
	s, _ := shell(t, busybox, "true")
	mustRun(t, r, s)
	for range 2 {
		if err := r.Close(); err != nil {
			t.Error(err)
		}
	}
	if left, err := r.engine.ContainerList(context.Background(), client.ContainerListOptions{All: true}); err != nil {
		t.Error(err)
	} else {
		for _, c := range left.Items {
			if c.Labels[ownerLabel] == r.config.Owner {
				t.Errorf("container %s outlived Close", c.ID)
			}
		}
	}
	if _, err := r.Run(context.Background(), s); !errors.Is(err, sandbox.ErrUnavailable) {
		t.Errorf("error %v of a closed runner", err)
	}
}

func TestScratchHasOneRunner(t *testing.T) {
	needEngine(t)
	r := newRunner(t)
	c := r.config
	if second, err := New(context.Background(), c); second != nil || !errors.Is(err, sandbox.ErrUnavailable) || !strings.Contains(err.Error(), "another worker") {
		t.Errorf("a second runner in one directory: %v, %v", second, err)
	}
	if err := r.Close(); err != nil {
		t.Error(err)
	}
	third, err := New(context.Background(), c)
	if err != nil {
		t.Fatal(err)
	}
	closing(t, third)
}

func TestDynamicInitIsRefused(t *testing.T) {
	needEngine(t)
	_, err := New(context.Background(), Config{ScratchDir: t.TempDir(), Owner: "test-" + container.NewRunID(), Init: "/bin/sh"})
	if !errors.Is(err, sandbox.ErrUnavailable) || !strings.Contains(err.Error(), "CGO_ENABLED=0") {
		t.Errorf("error %v", err)
	}
}
