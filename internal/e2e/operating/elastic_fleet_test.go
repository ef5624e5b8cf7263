package operating

import (
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"gavel/api/client"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/machineneeds"
	"gavel/internal/testkit/ports"
)

// fleet is a private farm of one coordinator, with a reusable invitation and no worker yet.
type fleet struct {
	*farmtest.Farm
	coordinator workerProcess
	invitation  string // its file
	metrics     string // HOST:PORT
}

type workerProcess struct {
	*exec.Cmd
	said *farmtest.SyncBuffer
}

func start(t *testing.T, args ...string) workerProcess {
	t.Helper()
	return startCommand(t, farmtest.Play(context.Background(), args...))
}

func startCommand(t *testing.T, c *exec.Cmd) workerProcess {
	t.Helper()
	p := workerProcess{c, new(farmtest.SyncBuffer)}
	p.Stderr, p.SysProcAttr = p.said, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := p.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if p.ProcessState == nil {
			_, _ = p.Process.Kill(), p.Wait()
		}
	})
	return p
}

// arrives waits until the farm knows a worker's process.
func (p workerProcess) arrives(t *testing.T) {
	t.Helper()
	farmtest.Eventually(t, func() bool { return strings.Contains(p.said.String(), "arrived") }, "a worker does not arrive: %s", p.said)
}

// stop sends SIGTERM, and waits until the process has ended without an error.
func (p workerProcess) stop(t *testing.T) {
	t.Helper()
	if err := errors.Join(p.Process.Signal(syscall.SIGTERM), p.Wait()); err != nil {
		t.Fatalf("a process ended with %v: %s", err, p.said)
	}
}

// newFleet starts a farm that takes atOnce workers, and that forgets a worker forgetAfter after it has left.
func newFleet(t *testing.T, atOnce int, forgetAfter time.Duration) *fleet {
	t.Helper()
	machineneeds.Root(t)
	dir := t.TempDir()
	f := &fleet{Farm: &farmtest.Farm{T: t, Dir: filepath.Join(dir, "farm")}, invitation: filepath.Join(dir, "invitation"), metrics: ports.Apart(t, 1)[0]}
	if code, _, said := farmtest.Call(t.Context(), "cluster", "init", "--private", "--dir", f.Dir, "--listen", "127.0.0.1:0"); code != 0 {
		t.Fatal(said)
	}
	f.startCoordinator()
	line := f.Cli(0, "cluster", "invite", "--worker", "--operator", "acme", "--reusable", "--at-once", strconv.Itoa(atOnce), "--forget-after", forgetAfter.String())
	if err := os.WriteFile(f.invitation, []byte(line), 0o600); err != nil {
		t.Fatal(err)
	}
	return f
}

func (f *fleet) startCoordinator() {
	f.T.Helper()
	f.coordinator = start(f.T, "coordinator", "--config", filepath.Join(f.Dir, "coordinator.json"), "--metrics-listen", f.metrics)
	if code, _, stderr := farmtest.Call(f.T.Context(), "cluster", "status", "--wait", "--farm", f.Dir); code != client.ExitDone {
		f.T.Fatalf("gavel cluster status --wait ends with %d: %s", code, stderr)
	}
}

// worker starts a worker as a container would, on a computer of its own.
func (f *fleet) worker(dir, name string) workerProcess {
	f.T.Helper()
	return f.workerOn(name, dir, name)
}

func (f *fleet) workerOn(computer, dir, name string) workerProcess {
	f.T.Helper()
	c := farmtest.Play(context.Background(), "worker", "--join-file", f.invitation, "--dir", dir, "--name", name, "--grace", "10m", "--log-file", "-")
	return startCommand(f.T, farmtest.OnComputer(f.T, computer, c))
}

// workers returns all that the farm has on record, by name.
func (f *fleet) workers() map[string]client.Worker {
	f.T.Helper()
	var list []client.Worker
	f.Ask(&list, "worker", "list", "--all")
	all := map[string]client.Worker{}
	for _, w := range list {
		all[w.Name] = w
	}
	return all
}

func (f *fleet) get(path string) string {
	f.T.Helper()
	answer, err := http.Get("http://" + f.metrics + path)
	if err != nil {
		f.T.Fatal(err)
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err != nil {
		f.T.Fatal(err)
	}
	return string(text)
}

// figure returns the number that follows a text on a page of the coordinator.
func (f *fleet) figure(path, before string) int {
	f.T.Helper()
	m := regexp.MustCompile(regexp.QuoteMeta(before) + ` (\d+)\n`).FindStringSubmatch(f.get(path))
	if m == nil {
		f.T.Fatalf("%s has no %q", path, before)
	}
	n, _ := strconv.Atoi(m[1]) // they are digits
	return n
}
