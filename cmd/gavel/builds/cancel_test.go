package builds

import (
	"strings"
	"testing"

	"gavel/api"
	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/cli"
	"gavel/raftfsm/build"
)

// gavel cancel said "the build is validating", and not how long that could last.
func TestARefusedCancelSaysWhenTheBuildEnds(t *testing.T) {
	const minute, now = 60_000, 6*60_000 + 30_000
	attempt := func(round build.Round, state build.AttemptState) []*gavelv1.Attempt {
		return []*gavelv1.Attempt{{Round: round.String(), State: state.String(), StartedMillis: 4 * minute}}
	}
	running := attempt(build.RoundFirst, build.AttemptStarted)
	checked := func(attempts []*gavelv1.Attempt, vary ...string) *gavelv1.Build {
		return &gavelv1.Build{StartedMillis: minute, CommittedMillis: 3 * minute, Attempts: attempts, Vary: vary}
	}
	for _, c := range []struct {
		build    *gavelv1.Build
		finished bool
		want     string
	}{
		{checked(running), true, "The builder took 2m. The build's timeout ends the check in 8m at the latest"},
		{checked(nil), true, "in 11m at the latest"},
		{checked(attempt(build.RoundPanel, build.AttemptAssigned)), true, "in 11m at the latest"},
		{checked(attempt(build.RoundRecheck, build.AttemptStarted)), true, "in 28m at the latest"},
		{checked(running, "clock"), true, "in 2h28m at the latest"},
		{&gavelv1.Build{Contest: &gavelv1.Contest{}, Attempts: running}, false, "challenge. Its timeout ends the check in 8m"},
		{&gavelv1.Build{State: build.Queued.String()}, false, "after 10m at the latest"},
		{&gavelv1.Build{Verdict: "agreed", State: "agreed"}, true, "uploaded the outputs"},
		{&gavelv1.Build{Verdict: "agreed", State: build.Settled.String()}, true, "it has ended already"},
	} {
		c.build.LimitMillis = 10 * minute
		late := &UncancelledError{refusal: &api.RefusedError{Code: build.CodeWrongState}, build: c.build, nowMillis: now}
		err := cli.NotDone("not cancelled", late)
		if !strings.Contains(err.Error(), c.want) || cli.StatusOf(err) != client.ExitUsage || late.BuilderFinished() != c.finished {
			t.Errorf("%v: %q with status %d, want %q", c.build, err, cli.StatusOf(err), c.want)
		}
	}
}
