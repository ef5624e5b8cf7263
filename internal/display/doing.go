package display

import (
	"fmt"
	"slices"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
)

// Doing says what a build is doing now, and returns the farm time at which that activity began. It returns zero
// values for a finished build.
func Doing(b *gavelv1.Build) (what string, sinceMillis int64) {
	switch b.State {
	case build.Queued.String():
		return "it has been waiting for its turn", b.SubmittedMillis
	case build.Bidding.String(), build.Revealing.String():
		return "it has been waiting for a builder", b.SubmittedMillis
	case build.Awarded.String():
		return b.Winner + " has been preparing the build", b.AwardedMillis
	case build.Running.String():
		return b.Winner + " has been building", max(b.StartedMillis, b.AwardedMillis)
	case build.Settled.String(), build.Pricing.String(), "":
		return "", 0
	}
	if b.Verdict != "" {
		return "a worker has been uploading the outputs", b.VerdictMillis
	}
	var started int
	sinceMillis = b.CommittedMillis
	for _, a := range b.Attempts {
		if a.State == build.AttemptStarted.String() {
			started, sinceMillis = started+1, max(sinceMillis, a.StartedMillis)
		}
	}
	switch {
	case started == 1:
		return "1 validator has been building it again", sinceMillis
	case started > 1:
		return fmt.Sprintf("%d validators have been building it again", started), sinceMillis
	case len(b.Attempts) < 2 || slices.ContainsFunc(b.Attempts, func(a *gavelv1.Attempt) bool { return a.State == build.AttemptAssigned.String() }):
		return "it has been waiting for its validators", sinceMillis
	}
	return "the farm has been comparing the results", sinceMillis
}
