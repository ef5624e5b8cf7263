package jobrun

import (
	"context"
	"strings"
	"testing"

	"gavel/api"
	"gavel/api/client"
	"gavel/internal/project/jobfile"
	"gavel/raftfsm/build"
)

// fakeDriver ends each task at once, as its name says.
type fakeDriver struct {
	mostAtOnce, ended int
}

func (*fakeDriver) Build(_ context.Context, t *Task, _ int) {
	t.Err = nil
	switch {
	case t.Name == "fails":
		t.ExitStatus = client.ExitFailed
	case t.Name == "unaffordable", t.Name == "costly" && !t.alone:
		t.Err = &api.RefusedError{Code: build.CodeFunds}
	}
}

func (d *fakeDriver) Running(_ context.Context, names []string) func() {
	d.mostAtOnce = max(d.mostAtOnce, len(names))
	return func() {}
}

func (d *fakeDriver) Ended(*Task) { d.ended++ }

func TestScheduleGivesEachTaskOneFinalState(t *testing.T) {
	for _, c := range []struct {
		jobs        string // a>b says that b needs a
		interrupted bool
		states      string
		mostAtOnce  int
	}{
		{jobs: "a b c", states: "ok ok ok", mostAtOnce: 2},
		{jobs: "a>b>c", states: "ok ok ok", mostAtOnce: 1},
		{jobs: "fails>b>c d", states: "failed skipped skipped ok", mostAtOnce: 2},
		{jobs: "costly b", states: "ok ok", mostAtOnce: 2},
		{jobs: "unaffordable>b c", states: "error skipped ok", mostAtOnce: 2},
		{jobs: "a>b", interrupted: true, states: "skipped skipped"},
	} {
		var r Run
		for chain := range strings.FieldsSeq(c.jobs) {
			var awaits []*Task
			for name := range strings.SplitSeq(chain, ">") {
				awaits = []*Task{{Job: &jobfile.Job{Name: name}, Awaits: awaits}}
				r.Tasks = append(r.Tasks, awaits...)
			}
		}
		ctx, cancel := context.WithCancel(t.Context())
		if c.interrupted {
			cancel()
		}
		var d fakeDriver
		r.Schedule(ctx, 2, &d)
		cancel()
		var states []string
		for _, task := range r.Tasks {
			states = append(states, task.State)
		}
		if strings.Join(states, " ") != c.states || d.mostAtOnce != c.mostAtOnce || d.ended != len(r.Tasks) || r.Interrupted() != c.interrupted {
			t.Errorf("%+v: the states are %q, and the driver saw %+v", c, states, d)
		}
	}
}
