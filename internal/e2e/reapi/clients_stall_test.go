package reapi

import (
	"slices"
	"strings"
	"syscall"
	"testing"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"

	"gavel/api/client"
	"gavel/cmd/gavel/cluster"
	"gavel/internal/testkit/farmtest"
)

// awaitWorkers waits until all workers are absent, or none is.
func awaitWorkers(f *farmtest.Farm, absent bool) {
	f.T.Helper()
	c := must(client.Connect(f.T.Context(), f.Dir))(f.T)
	defer c.Close()
	farmtest.Eventually(f.T, func() bool {
		all := must(c.Workers(f.T.Context()))(f.T)
		return !slices.ContainsFunc(all, func(w *client.Worker) bool { return (w.State == client.WorkerAbsent) != absent })
	}, "the workers did not all become absent: %v", absent)
}

// stall stops all workers, begins a build, and lets the workers go on once each has lost that build by its silence.
func stall(f *farmtest.Farm, begin func()) {
	f.T.Helper()
	signal := func(s syscall.Signal) {
		for _, n := range f.File().Nodes {
			if strings.HasPrefix(n.Name, "worker") {
				if err := syscall.Kill(n.PID, s); err != nil {
					f.T.Errorf("sending signal %d to %s: %v", s, n.Name, err)
				}
			}
		}
	}
	awaitWorkers(f, false)
	signal(syscall.SIGSTOP)
	defer signal(syscall.SIGCONT)
	begin()
	awaitWorkers(f, true)
}

// The host of all workers stood still for 22 s, and builds failed for good. The farm must try again.
func TestWorkersStandStill(t *testing.T) {
	f := farmtest.New(t, "--private", "--workers", "3", "--coordinators", "1", "--worker-timeout", "3s")

	var s *farmtest.Submission
	stall(f, func() { s = f.Submit("echo 1 >out") })
	r := s.Report(client.ExitDone)
	if first := s.ID(); r.Build != first || strings.Contains(s.Stderr.String(), "is submitted again") {
		t.Errorf("build %s ended after build %s was submitted: %s", r.Build, first, s.Stderr)
	}

	for _, w := range []way{{name: "at the coordinator", address: f.File().Endpoints[0]}, {name: "through a proxy", address: f.Proxy()}} {
		u := connect(t, w, habits{})
		j := newJob(&repb.Action{}, &repb.Command{Arguments: []string{"/bin/sh", "-c", "echo " + w.name + " >out"}, OutputPaths: []string{"out"}}, fileSet{})
		var stream operations
		stall(f, func() { stream = u.start(u.ctx, j, false) })
		u.sees(u.result(stream), seen{outputs: fileSet{"out": w.name + "\n"}})
	}

	f.Cli(client.ExitDone, "cluster", "rules", "--worker-timeout", "1m")
	var now cluster.RulesReport
	f.Ask(&now, "cluster", "rules")
	if now.WorkerTimeoutMillis != 60_000 {
		t.Errorf("the worker timeout is %d ms, want a minute", now.WorkerTimeoutMillis)
	}
	f.Cli(client.ExitDone, "audit")
}
