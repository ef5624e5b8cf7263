package operating

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"gavel/api/client"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/ports"
	"gavel/internal/testkit/promtext"
)

// What an operator does on an ordinary day: look at the metrics, have the logs opened again,
// see why a build waits, and take a worker out of the farm.
func TestOperatorsDay(t *testing.T) {
	metrics := ports.Free(t, 4) // one for each node
	f := farmtest.New(t, "--coordinators", "1", "--workers", "3", "--private", "--metrics-listen", metrics, "--log-format", "json")
	seesMetrics(t, metrics)
	reopensLogs(t, f)

	workers := func(want ...string) {
		t.Helper()
		var list []client.Worker
		f.Ask(&list, "worker", "list", "--all")
		var states []string
		for _, w := range list {
			states = append(states, w.Name+" "+w.State)
		}
		if !slices.Equal(states, want) {
			t.Errorf("workers: %q, want %q", states, want)
		}
	}
	f.Cli(client.ExitDone, "worker", "drain", "worker-1")
	f.Cli(client.ExitDone, "worker", "remove", "worker-3")
	workers("worker-1 draining", "worker-2 idle", "worker-3 removed")
	f.Stop()
	f.Start()
	workers("worker-1 draining", "worker-2 idle", "worker-3 removed") // gavel up once started it, and it offered builds again
	f.Cli(client.ExitDone, "worker", "drain", "worker-1", "--undo")
	f.Cli(client.ExitUsage, "worker", "drain", "worker-9")
	f.Cli(client.ExitUsage, "worker", "drain", "worker-1", "--key", filepath.Join(f.Dir, "keys", "worker-2"))
	workers("worker-1 idle", "worker-2 idle", "worker-3 removed")

	for _, script := range []string{"echo begun; sleep 600", "sleep 601"} {
		f.Until(f.Submit(script, "--validators", "1").ID(), func(r *client.Report) bool { return r.State == "running" })
	}
	f.Until(f.Submit("sleep 602", "--validators", "1").ID(), func(r *client.Report) bool {
		return slices.Contains(r.Waiting, "busy with other builds: 2 workers")
	})
	var listed []client.Listed
	f.Ask(&listed, "builds", "--running")
	if len(listed) != 3 || listed[0].State != "queued" || listed[1].State != "running" || listed[1].Requester != "requester" || listed[1].Doing == "" {
		t.Fatalf("builds: %+v", listed)
	}
	leavesTheLog(t, f, listed[2].Build)
}

// leavesTheLog interrupts gavel logs -f, which once said only "context canceled".
func leavesTheLog(t *testing.T, f *farmtest.Farm, id string) {
	t.Helper()
	var out farmtest.SyncBuffer
	c := farmtest.Play(t.Context(), "logs", "-f", id, "--farm", f.Dir)
	c.Stdout, c.Stderr = &out, &out
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	farmtest.Eventually(t, func() bool { return out.String() != "" }, "the log stays empty")
	_, _ = c.Process.Signal(os.Interrupt), c.Wait()
	if code := c.ProcessState.ExitCode(); code != client.ExitInterrupted || !strings.Contains(out.String(), "cancel") || strings.Contains(out.String(), "context") {
		t.Errorf("gavel logs -f: exit status %d: %s", code, &out)
	}
}

func seesMetrics(t *testing.T, address string) {
	t.Helper()
	answer, err := http.Get("http://" + address + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err != nil {
		t.Fatal(err)
	}
	if values, err := promtext.Read(string(text)); err != nil || values["gavel_raft_leader"] != 1 || values[`gavel_workers{pool="default",state="present"}`] != 3 {
		t.Errorf("%v\n%s", err, text)
	}
}

// reopensLogs moves a worker's log away, as logrotate does.
func reopensLogs(t *testing.T, f *farmtest.Farm) {
	t.Helper()
	log := filepath.Join(f.Dir, "worker-1", "log")
	if err := os.Rename(log, log+".old"); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Kill(f.File().Nodes[1].PID, syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	farmtest.Eventually(t, func() bool {
		text, err := os.ReadFile(log)
		return err == nil && strings.Contains(string(text), `"msg":"the log file was opened again"`)
	}, "worker-1 has a new log")
}
