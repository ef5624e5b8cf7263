package client

import (
	"testing"

	gavelv1 "gavel/api/gavel/v1"
)

// People who wait are told what for, and for how long.
func TestTimePassed(t *testing.T) {
	for _, c := range []struct {
		b    *gavelv1.Build
		want string
	}{
		{&gavelv1.Build{State: "queued", SubmittedMillis: 10_000}, "it has been waiting for its turn for 1m30s"},
		{&gavelv1.Build{State: "running", Winner: "worker-1", AwardedMillis: 20_000, StartedMillis: 40_000}, "worker-1 has been building for 1m"},
		{&gavelv1.Build{State: "validating", CommittedMillis: 50_000, Attempts: []*gavelv1.Attempt{
			{Worker: "worker-2", State: "started", StartedMillis: 95_000}, {Worker: "worker-3", State: "started", StartedMillis: 94_000}}},
			"2 validators have been building it again for 5s"},
		{&gavelv1.Build{State: "agreed", Verdict: "agreed", VerdictMillis: 70_000}, "a worker has been uploading the outputs for 30s"},
		{&gavelv1.Build{State: "settled", SubmittedMillis: 10_000}, ""},
	} {
		if got := describeProgress(c.b, 100_000); got != c.want {
			t.Errorf("%s: %q, want %q", c.b.State, got, c.want)
		}
	}
}
