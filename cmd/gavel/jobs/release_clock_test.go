package jobs

import (
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/internal/project/jobfile"
	"gavel/internal/project/jobrun"
	"gavel/internal/release/recipe"
	"gavel/raftfsm/build"
)

func TestOnlyTwoValidatorsStopAReleaseForItsClock(t *testing.T) {
	clock := []string{"clock"}
	same, depends := client.Seat{Finding: "same", Tried: clock}, client.Seat{Finding: "depends", Tried: clock, DependsOn: clock}
	for _, c := range []struct {
		own   build.Dimensions // the job's vary
		seats []client.Seat
		code  int
		says  string
	}{
		{0, []client.Seat{same, same}, client.ExitDone, ""},
		{0, []client.Seat{depends, depends}, client.ExitFailed, "SOURCE_DATE_EPOCH"},
		{0, []client.Seat{depends, same}, client.ExitDone, "warning: in job a, one validator"},
		{0, []client.Seat{{Finding: "unfinished", Tried: clock}, {}}, client.ExitDone, "unable to change the clock"},
		{build.VaryClock, []client.Seat{depends, same}, client.ExitFailed, ""},
	} {
		r, job, said := clockRun(true)
		job.Order.Vary = c.own
		if err := r.varyClock(job); err != nil || job.Order.Vary != build.VaryClock {
			t.Fatal(job.Order.Vary, err)
		}
		job.Report = &client.Report{Verdict: build.Agreed.String(), Delivered: true, Varied: clock, Validators: c.seats}
		job.ExitStatus = judgeTask(job).ExitStatus(false)
		r.explainClock(job)
		if all := said.String() + job.Report.Reason; job.ExitStatus != c.code || !strings.Contains(all, c.says) || c.says == "" && all != "" {
			t.Errorf("%+v: status %d, %q", c, job.ExitStatus, all)
		}
	}
}

func TestAReleaseThatCannotVaryItsClockSaysSo(t *testing.T) {
	r, job, said := clockRun(false)
	if err := r.varyClock(job); err != nil || job.Order.Vary != 0 || !strings.Contains(said.String(), "warning: no validator was asked to build with a different date") {
		t.Errorf("without vary-clock: %v, %q", err, said)
	}
	r, job, _ = clockRun(true)
	job.Order.Action.TimeoutMillis = 2 * 3_600_000
	if err := r.varyClock(job); cli.StatusOf(err) != client.ExitUsage || !strings.Contains(err.Error(), "lower the timeout") {
		t.Errorf("a long timeout: %v", err)
	}
}

func clockRun(vary bool) (*run, *jobrun.Task, *strings.Builder) {
	said, commit := &strings.Builder{}, &recipe.Commit{Release: &jobfile.Release{VaryClock: vary}}
	r := &run{settings: &settings{}, term: &cli.Terminal{Err: said}, farm: &client.Farm{}, release: &release{commit: commit}}
	return r, &jobrun.Task{Job: &jobfile.Job{Name: "a"}, Order: &client.Order{}}, said
}
