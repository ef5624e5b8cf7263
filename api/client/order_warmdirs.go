package client

import (
	"slices"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/protocol/assurancepb"
	"gavel/raftfsm/build"
)

// noteWarm records which workers built with a warm cache, and which of those got a different result when they
// rebuilt without the cache.
func (r *Report) noteWarm(b *gavelv1.Build) {
	limited := func(a *gavelv1.Attempt) bool {
		return a.Status == build.StatusTimeout.String() || a.Status == build.StatusOOM.String()
	}
	for _, a := range b.Attempts {
		if !a.Warm {
			continue
		}
		r.Warm = append(r.Warm, a.Worker)
		if slices.ContainsFunc(b.Attempts, func(again *gavelv1.Attempt) bool {
			return again.Worker == a.Worker && again.Round == build.RoundRecheck.String() && len(again.Result) > 0 && !slices.Equal(again.Result, a.Result) && !limited(a) && !limited(again)
		}) {
			r.Poisoned = append(r.Poisoned, a.Worker)
		}
	}
	r.WarmOnly = assurancepb.Of(b).Warm
}

// ranCold reports whether the order asked for warm directories, but no worker used them.
func (o *Order) ranCold(r *Report) bool {
	return len(o.Warm) > 0 && len(r.Warm) == 0 && r.Delivered && !r.Reused
}

// NeedsCold reports whether warm directories may have prevented a verified result. If so, submit the build again
// without warm directories.
func (r *Report) NeedsCold() bool { return len(r.Poisoned) > 0 && r.Verdict != build.Judged.String() }

// slowestWarm returns the longest run time among the earlier builds, warm or cold. It returns 0 if none of them used a warm cache.
// Declare at least this time: the next run may be cold, and a rate pool would stop it if the declared time came from a fast, warm run.
func slowestWarm(earlier []*gavelv1.Build) (millis int64) {
	warm := false
	for _, b := range earlier {
		for _, a := range b.Attempts {
			warm = warm || a.Warm
			if a.Agreed && b.Status == build.StatusExited.String() {
				millis = max(millis, a.WorkedMillis)
			}
		}
	}
	if !warm {
		return 0
	}
	if len(earlier) == earlierAsked { // a full list may not reach back to the last cold run, so also use the newest build's declared time
		return max(millis, earlier[0].Size.GetMillis())
	}
	return millis
}
