package farmtest

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"gavel/api/client"
	"gavel/cmd/gavel/account"
	"gavel/cmd/gavel/cluster"
	"gavel/internal/farmdir"
)

// Repair starts the farm again on machines with good tools, and waits until all its
// workers are heard of: a seat would be lost by one that is not there yet.
func (f *Farm) Repair() {
	f.T.Helper()
	f.Stop()
	ends := make(map[string]int64)
	for _, n := range f.File().Nodes {
		ends[n.Name] = f.LogEnd(n.Name)
	}
	f.wrap = nil
	f.Start()
	for _, n := range f.File().Nodes {
		if n.Role == "worker" {
			Eventually(f.T, func() bool { return f.Log(n.Name, ends[n.Name]).Works() }, "%s works again", n.Name)
		}
	}
}

// Pool is the name of the farm's first pool, which is the default.
func (f *Farm) Pool(t *testing.T) string {
	t.Helper()
	var pools []struct{ Name string }
	f.Ask(&pools, "pool", "list")
	if len(pools) == 0 {
		t.Fatalf("pools: %+v", pools)
	}
	return pools[0].Name
}

func (f *Farm) node(name string) farmdir.Node {
	f.T.Helper()
	for _, n := range f.File().Nodes {
		if n.Name == name {
			return n
		}
	}
	f.T.Fatalf("farm.json names no %s", name)
	return farmdir.Node{}
}

// Until waits until a build is in a state that ok wants.
func (f *Farm) Until(build string, ok func(*client.Report) bool) *client.Report {
	f.T.Helper()
	for deadline := time.Now().Add(FarmTimeout); time.Now().Before(deadline); {
		r := new(client.Report)
		f.Ask(r, "status", build)
		if ok(r) {
			return r
		}
		select {
		case <-time.After(20 * time.Millisecond): // a poll of another process, not a guess at its speed
		case <-f.T.Context().Done():
		}
	}
	f.T.Fatalf("build %s never came to the state that was awaited", build)
	return nil
}

// ID waits until the farm has the build.
func (s *Submission) ID() string {
	s.T.Helper()
	select {
	case id := <-s.Taken:
		return id
	case <-time.After(FarmTimeout):
		s.T.Fatalf("not submitted: %s", s.Stderr)
		return ""
	}
}

// Involving submits until the culprit had its part in a build, as winner or as
// validator, and returns that build.
func (f *Farm) Involving(t *testing.T, culprit string) *client.Report {
	t.Helper()
	// A seat goes to one of seven with chance 2/7: after thirty builds all but 4·10⁻⁵ have met it.
	for range 30 {
		s := f.Submit(Honest)
		r := s.Report(client.ExitDone)
		f.Balanced()
		if r.Winner == culprit || slices.ContainsFunc(r.Validators, func(v client.Seat) bool { return v.Worker == culprit }) {
			return r
		}
	}
	t.Fatalf("%s never had a part in a build", culprit)
	return nil
}

func (f *Farm) Account(name string) account.AccountReport {
	f.T.Helper()
	a, ok := f.Balanced().Find(name)
	if !ok {
		f.T.Fatalf("no account %s", name)
	}
	return a
}

func (f *Farm) Kill(name string) {
	f.T.Helper()
	if err := syscall.Kill(f.node(name).PID, syscall.SIGKILL); err != nil {
		f.T.Fatalf("killing %s: %v", name, err)
	}
}

// Frozen calls do while all nodes are suspended, so that they see its changes as one.
func (f *Farm) Frozen(do func()) {
	f.T.Helper()
	nodes := f.File().Nodes
	signal := func(s syscall.Signal) {
		for _, n := range nodes {
			if err := syscall.Kill(n.PID, s); err != nil {
				f.T.Errorf("sending signal %d to %s: %v", s, n.Name, err)
			}
		}
	}
	signal(syscall.SIGSTOP)
	defer signal(syscall.SIGCONT)
	do()
}

// ChangeLeader suspends the leader until another coordinator leads.
func (f *Farm) ChangeLeader() {
	f.T.Helper()
	old := f.node(f.Leader())
	if err := syscall.Kill(old.PID, syscall.SIGSTOP); err != nil {
		f.T.Fatalf("suspending %s: %v", old.Name, err)
	}
	defer syscall.Kill(old.PID, syscall.SIGCONT) // if this fails, the farm's end finds the node
	Eventually(f.T, func() bool { return f.Leader() != old.Name }, "another coordinator leads")
}

// Leader waits until a coordinator leads, and returns its name.
func (f *Farm) Leader() string {
	f.T.Helper()
	return f.Led().Leader
}

// Led returns the cluster's status once a coordinator leads. On a busy machine there may be an election at any time.
func (f *Farm) Led() (c cluster.ClusterReport) {
	f.T.Helper()
	Eventually(f.T, func() bool {
		c = cluster.ClusterReport{}
		f.Ask(&c, "cluster", "status")
		return c.Leader != ""
	}, "a coordinator leads")
	return c
}

// workerLog is the part of a worker's log after some moment.
type workerLog string

func (f *Farm) Log(worker string, from int64) workerLog {
	file, err := os.Open(filepath.Join(f.Dir, worker, "log"))
	if err != nil {
		return ""
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil || info.Size() <= from {
		return ""
	}
	raw := make([]byte, info.Size()-from)
	n, _ := file.ReadAt(raw, from) // up to where it had come
	return workerLog(raw[:n])
}

func (f *Farm) LogEnd(worker string) int64 {
	info, err := os.Stat(filepath.Join(f.Dir, worker, "log"))
	if err != nil {
		return 0
	}
	return info.Size()
}

// Works says whether a worker, which has begun anew since, takes assignments.
func (l workerLog) Works() bool { return l.Says("said hello", "") || l.Says("registered", "") }

// Says whether one line is of an event and holds some text.
func (l workerLog) Says(event, with string) bool {
	for line := range strings.Lines(string(l)) {
		if (strings.Contains(line, `msg="`+event+`"`) || strings.Contains(line, "msg="+event+" ")) && strings.Contains(line, with) {
			return true
		}
	}
	return false
}
