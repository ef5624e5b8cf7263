// Package assurancepb converts between the farm's protocol and package assurance. It reads an Assurance (how well a result
// was checked) from a build's message. It sends an Order (how well a result must be checked) with calls to the action
// cache. All decisions are left to package assurance.
package assurancepb

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"google.golang.org/grpc/metadata"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/assurance"
	"gavel/raftfsm/build"
)

// Of returns how well the result of a build was checked. It is the equivalent of build.Build.Assurance for the
// protocol's Build message.
func Of(b *gavelv1.Build) assurance.Assurance {
	verdict := verdictOf(b)
	a := assurance.Assurance{Verdict: verdict.Assured(), Pool: b.Pool, Image: build.ImageOf(b.Platform), Withdrawn: len(b.WithdrawnBy) > 0}
	if verdict == 0 {
		return a
	}
	if len(b.Result) != len(build.ID{}) {
		a.Verdict = assurance.Undecided
		return a
	}
	if !b.SampledOut {
		a.Validators = int(b.Validators)
	}
	a.Failed, a.Tools = b.Status != build.StatusExited.String() || b.ExitCode != 0, b.Tools
	a.Draw = Draw(b.Draw)
	all := runs(b)
	a.Confirmations, a.Contradictions = verdict.Tally(build.ID(b.Result), assurance.Backed(all))
	a.Warm = assurance.OnlyWarm(build.ID(b.Result), all)
	return a.WithoutCopies(all)
}

// verdictOf parses the verdict of a Build message. It returns 0 if there is none yet, and Undecided for a verdict that
// only a later release knows.
func verdictOf(b *gavelv1.Build) build.State {
	if b.Verdict == "" {
		return 0
	}
	for s := build.Agreed; s <= build.Undecided; s++ {
		if s.String() == b.Verdict {
			return s
		}
	}
	return build.Undecided
}

func runs(b *gavelv1.Build) (out []assurance.Run) {
	for _, a := range b.Attempts {
		if len(a.Result) == len(build.ID{}) {
			limited := a.Status == build.StatusTimeout.String() || a.Status == build.StatusOOM.String()
			out = append(out, assurance.Run{Party: string(a.WorkerId), Result: build.ID(a.Result), Recheck: a.Round == build.RoundRecheck.String(), Limited: limited, Copied: a.LackedBytes, Warm: a.Warm})
		}
	}
	return out
}

// ResultEvicted begins the error message with which the farm refuses a build that it would have answered with an
// earlier result. The farm refuses because the outputs of that result are no longer in its store, or because the result
// was refuted.
const ResultEvicted = "the earlier result of this build has left the farm's store"

// MaxResubmissions is how often an action is submitted again because its result was contradicted.
const MaxResubmissions = 3

// Contradicted returns an error that names the builder, if more machines contradict a build's result than confirm it.
// Farms with rules 1 to 8 deliver such results, but callers must not pass them on.
func Contradicted(b *gavelv1.Build) error {
	a := Of(b)
	a.Withdrawn = false // it would hide a contradiction
	if err := a.Meets(assurance.Order{}); errors.Is(err, assurance.ErrContradicted) {
		return fmt.Errorf("%s built it, and %w", b.Winner, err)
	}
	return nil
}

// These gRPC headers carry an assurance.Order, which says how well a result must be checked.
const validatorsHeader, poolHeader, testsHeader = "gavel-validators", "gavel-pool-bin", "gavel-tests"

// WithOrder returns a context whose calls tell the action cache how well a result must be checked.
func WithOrder(ctx context.Context, o assurance.Order) context.Context {
	if o.TestsOnce {
		ctx = metadata.AppendToOutgoingContext(ctx, testsHeader, "once")
	}
	return metadata.AppendToOutgoingContext(ctx, validatorsHeader, strconv.Itoa(o.Validators), poolHeader, o.Pool)
}

// OrderOf returns how well an incoming call requires a result to be checked. If the caller does not say, as with a
// proxy of an earlier release, OrderOf requires one validator, because that caller may have ordered rebuilds.
func OrderOf(ctx context.Context) assurance.Order {
	o := assurance.Order{Validators: 1, TestsOnce: slices.Contains(metadata.ValueFromIncomingContext(ctx, testsHeader), "once")}
	if said := metadata.ValueFromIncomingContext(ctx, validatorsHeader); len(said) == 1 {
		if n, err := strconv.ParseUint(said[0], 10, 31); err == nil {
			o.Validators = int(n)
		}
	}
	if said := metadata.ValueFromIncomingContext(ctx, poolHeader); len(said) == 1 {
		o.Pool = said[0]
	}
	return o
}
