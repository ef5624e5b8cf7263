package builds

import (
	"context"
	"errors"
	"fmt"
	"time"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/internal/display/words"
	"gavel/raftfsm/build"
)

// This part of the package explains why the farm refuses to cancel a build, and when that build will end. It never
// changes a farm. Its error has the same exit status as the farm's refusal.

// UncancelledError says why a build cannot be cancelled in its state, and when it will end.
type UncancelledError struct {
	refusal   error // the farm's
	build     *gavelv1.Build
	nowMillis int64 // farm time
}

// ExplainUncancelled turns the farm's refusal to cancel a build in its current state into an *Error that tells when the build will
// end. It returns other errors unchanged.
func ExplainUncancelled(ctx context.Context, farm gavelv1.FarmClient, id [32]byte, err error) error {
	no, refused := errors.AsType[*api.RefusedError](err)
	if !refused || no.Code != build.CodeWrongState {
		return err
	}
	b, noBuild := farm.GetBuild(ctx, &gavelv1.GetBuildRequest{Build: id[:]})
	info, noInfo := farm.Info(ctx, &gavelv1.InfoRequest{})
	if noBuild != nil || noInfo != nil {
		return err
	}
	return &UncancelledError{refusal: err, build: b, nowMillis: info.FarmMillis}
}

func (e *UncancelledError) Unwrap() error { return e.refusal }

// BuilderFinished reports whether the builder has finished, so that at most the verification remains.
func (e *UncancelledError) BuilderFinished() bool {
	return e.build.Verdict != "" || e.build.CommittedMillis > 0
}

func (e *UncancelledError) Error() string {
	const unless = "It takes longer only if a worker is busy or fails, or if the results differ"
	b := e.build
	switch {
	case b.State == build.Settled.String(), b.State == build.Pricing.String():
		return "it has ended already"
	case b.Verdict != "":
		return "its commands have ended. The build ends as soon as a worker has uploaded the outputs"
	case b.Contest != nil:
		return fmt.Sprintf("it is a challenge. Its timeout ends the check in %s at the latest. %s", e.latest(), unless)
	case !e.BuilderFinished():
		return fmt.Sprintf("%v. Once its command has started, the timeout stops that command after %s at the latest", refusal.Plain(e.refusal), words.LastingMillis(b.LimitMillis))
	}
	took := millis(b.CommittedMillis - max(b.StartedMillis, b.AwardedMillis)).Round(time.Second)
	return fmt.Sprintf("its builder has finished, and other workers now check the result by building it again. The builder took %s. The build's timeout ends the check in %s at the latest. %s",
		words.Lasting(max(took, time.Second)), e.latest(), unless)
}

// latest returns the longest time, rounded up to minutes, that the workers now checking the build can still take. It
// counts a worker that has not started as if it started now.
func (e *UncancelledError) latest() string {
	b := e.build
	var leftMillis int64
	assigned := false
	for _, a := range b.Attempts {
		switch a.State {
		case build.AttemptAssigned.String():
			leftMillis, assigned = max(leftMillis, e.allowedMillis(a.Round)), true
		case build.AttemptStarted.String():
			leftMillis, assigned = max(leftMillis, a.StartedMillis+e.allowedMillis(a.Round)-e.nowMillis), true
		}
	}
	if !assigned { // the draw may be still to come
		leftMillis = e.allowedMillis(build.RoundFirst.String())
	}
	return words.Lasting(millis(leftMillis).Truncate(time.Minute) + time.Minute)
}

// allowedMillis returns the longest time that one validator may spend running the build in the named round of checks.
// That is a multiple of the build's time limit if the validator must run the command several times.
func (e *UncancelledError) allowedMillis(round string) int64 {
	switch {
	case round == build.RoundRecheck.String():
		return build.RecheckRuns * e.build.LimitMillis
	case len(e.build.Vary) > 0:
		return build.VariedBuilds * e.build.LimitMillis
	}
	return e.build.LimitMillis
}

func millis(n int64) time.Duration { return time.Duration(n) * time.Millisecond }
