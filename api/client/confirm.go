package client

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/internal/proof/lineage"
	"gavel/internal/protocol/assured"
	"gavel/internal/protocol/remote"
	"gavel/raftfsm/build"
)

// Confirmed reports whether the results that an account received turned out to be correct.
type Confirmed struct {
	// Early says whether the farm gives results before their verdicts.
	Early bool `json:"early"`
	// Builds is the number of builds that were checked. One build can have many actions.
	Builds int `json:"builds"`
	// Hits is the number of different results that came from the action cache. They are checked too.
	Hits int `json:"hits,omitempty"`
	// Fallen lists the refuted results and the results that were built from them. A result is listed after the
	// result that it depends on.
	Fallen []Fallen `json:"fallen"`
	// Unchecked counts the actions whose result differs on each run or on each machine. Nobody can confirm them.
	Unchecked int `json:"unchecked,omitempty"`
	// NotReproducible lists the actions that Unchecked counts.
	NotReproducible []Unconfirmed `json:"not_reproducible,omitempty"`
	// NotRebuilt lists the results that nobody rebuilt, that no machine built cold, or that were built from an older,
	// unconfirmed input.
	NotRebuilt []Unconfirmed `json:"not_rebuilt,omitempty"`
	// Uploads lists the uploaded results that the account used. No verified build has confirmed them.
	Uploads []UsedUpload `json:"uploads,omitempty"`
	// TestsOnce counts the tests that ran only once, at the requester's wish. No second worker checked their status.
	TestsOnce int `json:"tests_once,omitempty"`
	// Answers is the number of different answers that an invocation got. Only ConfirmInvocation sets it.
	Answers int `json:"answers,omitempty"`
	// Flaky lists the tests whose runs gave different results. Each test appears once. Only ConfirmInvocation sets it.
	Flaky []Unconfirmed `json:"flaky,omitempty"`
	// Nothing is true if the account received no result at all, not even from the cache.
	Nothing bool `json:"nothing,omitempty"`
	// Keyless says that programs on this machine called the farm without a key and received results that may be
	// wrong. Such programs use another account, which this check did not cover.
	Keyless bool `json:"keyless,omitempty"`
	// Partial says that a coordinator's record of cache hits does not cover the whole period, for example because
	// the coordinator was upgraded.
	Partial bool `json:"partial,omitempty"`
	// Unfollowed says why some inputs or steps could not be checked. It is empty if all were checked.
	Unfollowed string `json:"unfollowed,omitempty"`
}

// Fallen is a result that a client received and that was later refuted.
type Fallen struct {
	Build string `json:"build"`
	// Action is the action's row number if the build is a shift, and -1 otherwise.
	Action int `json:"action"`
	// Command and Outputs are empty if the farm no longer has them, or if another account built the result.
	Command []string `json:"command"`
	Outputs []string `json:"outputs"`
	Verdict string   `json:"verdict"`
	// With names the refuted input file that this result was built from. It is set if other machines reproduced the
	// result, so that only the input is at fault.
	With string `json:"with,omitempty"`
	// Direct is set if the result was a direct answer: one worker's result, handed out before the farm built the
	// action. Build and Verdict then describe the later build that got a different result. Build is empty if the
	// farm could not build the action.
	Direct *DirectAnswer `json:"direct,omitempty"`
	// WithdrawnBy is the challenge that refuted the result, if any.
	WithdrawnBy string `json:"withdrawn_by,omitempty"`
	// Upload is set if a client uploaded the result. Build is then the verified build that contradicts the upload,
	// and Command and Outputs may be truncated.
	Upload *WithdrawnUpload `json:"upload,omitempty"`
	// Warm says that no machine built the result cold.
	Warm bool `json:"warm,omitempty"`
	// Target is the Bazel target of the action. It is set only if an invocation recorded it.
	Target string `json:"target,omitempty"`
}

// Unconfirmed is a result that no other machine has refuted or confirmed. Its fields mean the same as in Fallen.
type Unconfirmed struct {
	Build   string   `json:"build"`
	Action  int      `json:"action"`
	Command []string `json:"command"`
	Outputs []string `json:"outputs"`
	Warm    bool     `json:"warm,omitempty"`
	// With names a direct or indirect input that came from an unconfirmed step.
	With   string `json:"with,omitempty"`
	Target string `json:"target,omitempty"`
	// Outvoted is true for a flaky test if Bazel was told before the verdict that the test passed, but the verdict's result
	// has a different status.
	Outvoted bool `json:"outvoted,omitempty"`
}

// Add merges the findings for another account into c.
func (c *Confirmed) Add(o *Confirmed) {
	c.Early, c.Builds, c.Unchecked = c.Early || o.Early, c.Builds+o.Builds, c.Unchecked+o.Unchecked
	c.Hits, c.Answers, c.TestsOnce, c.Flaky = c.Hits+o.Hits, c.Answers+o.Answers, c.TestsOnce+o.TestsOnce, append(c.Flaky, o.Flaky...)
	c.Uploads, c.Unfollowed = append(c.Uploads, o.Uploads...), cmp.Or(c.Unfollowed, o.Unfollowed)
	c.Nothing, c.Keyless, c.Partial = c.Nothing && o.Nothing, c.Keyless && o.Keyless, c.Partial || o.Partial
	for _, x := range o.Fallen {
		// Skip duplicates. If one account's build withdraws the other's upload,
		// both accounts report it.
		if x.Upload == nil || !slices.ContainsFunc(c.Fallen, func(y Fallen) bool { return y.Upload != nil && *y.Upload == *x.Upload }) {
			c.Fallen = append(c.Fallen, x)
		}
	}
	c.NotReproducible, c.NotRebuilt = append(c.NotReproducible, o.NotReproducible...), append(c.NotRebuilt, o.NotRebuilt...)
}

// Confirm waits until all of this account's builds in the given recent period have a verdict. Meanwhile the farm runs
// their rebuilds before new builds. Confirm returns the refuted results that the account may have received, the results
// built from them, and the results that nobody has confirmed. It also checks the inputs of those builds, even if the
// inputs are older than the period. It returns an error if a coordinator or a build is missing.
func (f *Farm) Confirm(ctx context.Context, since time.Duration) (*Confirmed, error) {
	begun := time.Now()
	info, err := f.Info(ctx)
	if err != nil {
		return nil, refusal.Plain(err)
	}
	defer f.hurry(ctx, build.Rules(info.Rules))()
	from := info.FarmMillis - since.Milliseconds()
	answers, err := f.refutedAnswers(ctx, from) // call this first, because it waits until the direct answers have been rebuilt
	if err != nil {
		return nil, err
	}
	out := &Confirmed{Early: info.Early || answers.GetDirect()}
	list, err := f.Given(ctx, &gavelv1.GivenRequest{WindowMillis: since.Milliseconds() + time.Since(begun).Milliseconds()})
	if status.Code(err) == codes.Unimplemented {
		return nil, refusal.Because(errors.New("the farm runs an earlier release, which does not record the results that it hands out: upgrade its coordinators"))
	}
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
	c := newConfirmation(store)
	c.hasDirect = answers.GetDirect()
	direct := slices.DeleteFunc(answers.GetAnswers(), func(a *gavelv1.FallenAnswer) bool { return a.GivenMillis < list.SinceMillis })
	if err := c.spoilUploads(list.Uploads); err != nil {
		return nil, err
	}
	if err := c.look(ctx, given, direct); err != nil {
		return nil, err
	}
	hits, err := remote.Steps(list.Hits)
	if err == nil {
		out.Hits = countDistinct(hits)
		err = c.follow(f.survey(ctx), given, hits)
	}
	if err == nil && list.Some && !list.AllHits {
		err = errors.New("a coordinator cannot list the results that came from its cache, because it runs an earlier release or ran one during the checked period. Upgrade all coordinators, and build again")
	}
	if err != nil && ctx.Err() != nil {
		return nil, ctx.Err()
	} else if err != nil {
		out.Unfollowed = refusal.Plain(err).Error()
	}
	out.Fallen, out.Uploads = sortUploads(list.Uploads)
	out.Fallen, out.NotRebuilt, out.NotReproducible = append(out.Fallen, c.refuted...), c.notRebuilt, c.notReproducible
	out.Unchecked, out.TestsOnce = len(out.NotReproducible), len(c.once)
	return out, nil
}

// countDistinct returns the number of distinct steps. Several coordinators may report the same step.
func countDistinct(steps []lineage.Step) int {
	seen := map[lineage.Step]bool{}
	for _, s := range steps {
		seen[s] = true
	}
	return len(seen)
}

// awaitVerdicts waits for the verdict of each build whose result this account may have received. It returns
// those builds, oldest first. `unrecorded` says that the farm may have handed out results before their verdicts
// without recording that it did so.
func (f *Farm) awaitVerdicts(ctx context.Context, list []*gavelv1.GivenBuild, unrecorded bool) (out []*givenBuild, err error) {
	for _, g := range list {
		b, early := g.Build, g.Early || unrecorded && f.owns(g.Build)
		if !early && b.Verdict == "" {
			continue // nobody has received this build's result
		}
		if b, err = f.verdictOf(ctx, b); err != nil {
			return nil, err
		}
		out = append(out, &givenBuild{Build: b, assurance: assured.Of(b), recorded: g.Early, early: early, withheld: g.Withheld})
	}
	slices.SortStableFunc(out, func(a, b *givenBuild) int { return cmp.Compare(a.SubmittedMillis, b.SubmittedMillis) })
	return out, nil
}

// verdictOf waits for a build's verdict and, if the build delivers a result, for that result.
func (f *Farm) verdictOf(ctx context.Context, b *gavelv1.Build) (*gavelv1.Build, error) {
	ended := func() bool { return b.State == build.Settled.String() || b.State == build.Pricing.String() }
	if ended() {
		return b, nil
	}
	for now, err := range f.WatchBuild(ctx, [32]byte(b.Id)) {
		if err != nil {
			return nil, refusal.Plain(err)
		}
		if b = now; ended() {
			return b, nil
		}
	}
	return nil, errors.New("the farm stopped sending status updates before the build had a verdict")
}
