package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/internal/bazel/resultcheck"
	"gavel/internal/proof/lineage"
	"gavel/internal/proof/requirement"
	"gavel/internal/protocol/assurancepb"
	"gavel/internal/protocol/lineageclient"
	"gavel/raftfsm/build"
)

// Confirm checks the results that this account may have received within the last `since`. It also checks the steps that
// made their inputs, however old. It waits for the verdicts, and asks the farm to run the pending validators ahead of
// new builds.
//
// The report lists the refuted results, the results that were built from refuted ones, and the results that nobody has
// confirmed. Confirm returns an error if a coordinator or a build is missing.
func (f *Farm) Confirm(ctx context.Context, since time.Duration) (*Confirmed, error) {
	return f.ConfirmCount(ctx, since, 0)
}

// ConfirmCount is like Confirm, but says how many machines besides the builder must vouch for each step. 0 means two,
// as for Confirm, and dossier.NoValidators means none. A step with fewer is listed in Confirmed.NotRebuilt.
func (f *Farm) ConfirmCount(ctx context.Context, since time.Duration, validators int) (*Confirmed, error) {
	begun := time.Now()
	info, err := f.Info(ctx)
	if err != nil {
		return nil, refusal.Plain(err)
	}
	defer f.expediteValidators(ctx, build.Rules(info.Rules))()
	from := info.FarmMillis - since.Milliseconds()
	answers, err := f.refutedAnswers(ctx, from) // call this first, because it waits until the direct answers have been rebuilt
	if err != nil {
		return nil, err
	}
	out := f.newConfirmed(info)
	out.Early = out.Early || answers.GetDirect()
	list, err := f.Given(ctx, &gavelv1.GivenRequest{WindowMillis: since.Milliseconds() + time.Since(begun).Milliseconds()})
	if err != nil {
		return nil, refusal.Plain(err)
	}
	out.Nothing, out.Keyless, out.Partial = !list.Some, list.Keyless, list.Partial
	given, err := f.awaitVerdicts(ctx, list.Builds, out.Early && list.Partial)
	if err != nil {
		return nil, err
	}
	out.Builds = len(given)
	store, err := f.blobs()
	if err != nil {
		return nil, err
	}
	hits, err := lineageclient.Steps(list.Hits)
	if err != nil {
		return nil, fmt.Errorf("invalid response from the farm: %w", err)
	}
	out.Hits = countDistinct(hits)
	l := &checkList{Question: resultcheck.Question{UnlistedDirect: answers.GetDirect(), Bar: requirement.Bar{Validators: validators}}}
	if list.Some && !list.AllHits {
		l.omit(errors.New("a coordinator cannot list the results that came from its cache, because that coordinator runs an earlier release, or did so during the checked period. Upgrade all coordinators, and build again"))
	}
	direct := slices.DeleteFunc(answers.GetAnswers(), func(a *gavelv1.FallenAnswer) bool { return a.GivenMillis < list.SinceMillis })
	if err := errors.Join(l.addUploads(list.Uploads), l.addRefutedDirect(ctx, store, direct), l.addGiven(ctx, store, given, hits)); err != nil {
		return nil, err
	}
	if err := l.judge(ctx, f.evidence(), f.checker(), out); err != nil {
		return nil, err
	}
	f.nameDifferences(ctx, out)
	return out, nil
}

// refutedAnswers returns the direct answers that this account got after the farm time `since` and that the farm could
// not confirm. It first waits until the farm has built their actions again.
func (f *Farm) refutedAnswers(ctx context.Context, since int64) (*gavelv1.FallenAnswers, error) {
	found, err := gavelv1.NewDirectClient(f.CASConn()).Fallen(ctx, &gavelv1.FallenRequest{SinceMillis: since})
	if status.Code(err) == codes.PermissionDenied { // a key without an account has received no direct answers
		return nil, nil
	}
	if err != nil {
		return nil, refusal.Plain(err)
	}
	return found, nil
}

// countDistinct returns the number of distinct steps. Several coordinators may report the same step.
func countDistinct(steps []lineage.Step) int {
	seen := map[lineage.Step]bool{}
	for _, s := range steps {
		seen[s] = true
	}
	return len(seen)
}

// awaitVerdicts waits for the verdict of each build whose result this account may have received, and returns those builds, oldest first.
// `unrecorded` is true if the farm's record of early answers is incomplete. All of the account's own builds then count as answered early.
func (f *Farm) awaitVerdicts(ctx context.Context, list []*gavelv1.GivenBuild, unrecorded bool) (out []*givenBuild, err error) {
	for _, g := range list {
		b, early := g.Build, g.Early
		if unrecorded && !early {
			me, err := f.self.accountFor(ctx, b)
			if err != nil {
				return nil, err
			}
			early = me.owns(b)
		}
		if !early && b.Verdict == "" {
			continue // nobody has received this build's result
		}
		if b, err = f.awaitVerdict(ctx, b); err != nil {
			return nil, err
		}
		out = append(out, &givenBuild{Build: b, assurance: assurancepb.Of(b), recorded: g.Early, early: early, withheld: g.Withheld})
	}
	slices.SortStableFunc(out, func(a, b *givenBuild) int { return cmp.Compare(a.SubmittedMillis, b.SubmittedMillis) })
	return out, nil
}

// awaitVerdict waits for a build's verdict and, if the build delivers a result, for that result.
func (f *Farm) awaitVerdict(ctx context.Context, b *gavelv1.Build) (*gavelv1.Build, error) {
	ended := func() bool { return b.State == build.Settled.String() || b.State == build.Pricing.String() }
	if ended() {
		return b, nil
	}
	for now, err := range f.WatchBuild(ctx, [32]byte(b.Id)) {
		if err != nil {
			return nil, refusal.Plain(err)
		}
		b = now
		if ended() {
			return b, nil
		}
	}
	return nil, errors.New("the farm stopped sending status updates before the build had a verdict")
}
