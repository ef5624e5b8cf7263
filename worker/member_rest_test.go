package worker

import (
	"strings"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// A seller who was six times slower won every build, and was fined each time.
func TestAWorkerRestsWhileItIsAdvisedTo(t *testing.T) {
	b := newBench(t, nil)
	b.w.config.MaxStake = Amount(5 * escrow.One)
	rest := &gavelv1.Rest{Build: []byte{0xab}, Reason: "its run hit the time limit", Millis: 600_000}
	for _, c := range []struct {
		standing *gavelv1.Standing
		sends    bool
		limit    escrow.Credits
	}{
		{nil, false, 5 * escrow.One},
		{&gavelv1.Standing{Rest: rest}, true, build.RestingLimit},
		{&gavelv1.Standing{Rest: rest, Rests: true}, false, build.RestingLimit},
		{&gavelv1.Standing{Rests: true}, true, 5 * escrow.One},
		{&gavelv1.Standing{Rest: &gavelv1.Rest{Reason: rest.Reason}}, true, build.RestingLimit}, // on probation
		{&gavelv1.Standing{}, false, 5 * escrow.One},
	} {
		a := &gavelv1.Assignments{Registered: true, Standing: c.standing}
		b.w.logRest(a.Standing.GetRest())
		if sends, limit := len(b.w.askedRest(nil, a)) > 0, b.w.stakeLimit(a); sends != c.sends || limit != c.limit {
			t.Errorf("%v: the limit is %v, and sent: %v", c.standing, limit, sends)
		}
	}
	for _, text := range []string{`why="its run hit the time limit"`, "its rest is over"} {
		if strings.Count(b.log.String(), text) != 1 {
			t.Errorf("the log does not say %s once:\n%s", text, b.log.String())
		}
	}
}
