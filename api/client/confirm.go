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

// Confirmed is the report of Farm.Confirm and Farm.ConfirmInvocation: whether the results that an account received turned out to be correct.
type Confirmed struct {
	// Early is true if the farm hands out results before it has verified them.
	Early bool `json:"early"`
	// Builds is the number of builds that were checked. One build can have many actions.
	Builds int `json:"builds"`
	// Hits is the number of different results that came from the action cache. They are checked too.
	Hits int `json:"hits,omitempty"`
	// Fallen lists the refuted results, and the results that were built from them. A result comes after the refuted result that it was built from.
	Fallen []Fallen `json:"fallen"`
	// Unchecked counts the actions whose result differs on each run or on each machine. Nobody can confirm them.
	Unchecked int `json:"unchecked,omitempty"`
	// NotReproducible lists the actions that Unchecked counts.
	NotReproducible []Unconfirmed `json:"not_reproducible,omitempty"`
	// NotRebuilt lists the results that lack a check: no second machine built them, or every run that got them was warm (used
	// directories kept from earlier builds), or one of their inputs came from an older, unconfirmed step.
	NotRebuilt []Unconfirmed `json:"not_rebuilt,omitempty"`
	// Uploads lists the results that clients put into the action cache and that the account then used. No verified build has confirmed them.
	Uploads []UsedUpload `json:"uploads,omitempty"`
	// TestsOnce counts the tests that ran only once, at the requester's wish. No second worker checked their status.
	TestsOnce int `json:"tests_once,omitempty"`
	// Answers is the number of distinct results that one run of Bazel received. Only ConfirmInvocation sets it.
	Answers int `json:"answers,omitempty"`
	// Flaky lists the tests whose runs gave different results. Each test appears once. Only ConfirmInvocation sets it.
	Flaky []Unconfirmed `json:"flaky,omitempty"`
	// Nothing is true if the account received no result at all, not even from the cache.
	Nothing bool `json:"nothing,omitempty"`
	// Keyless is true if programs on this machine called the farm without a key, and received results that may be wrong.
	// Such calls use another account, which this check did not cover.
	Keyless bool `json:"keyless,omitempty"`
	// Partial is true if cache hits may be missing, because a coordinator began to record them only during the checked period, as after an upgrade.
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
	// With names the refuted input file that this result was built from. It is set only if the input alone is at fault:
	// other machines got the same result from that input.
	With string `json:"with,omitempty"`
	// Direct is set if the result was a direct answer: one worker ran the action, and the client got the result before any build was submitted.
	// Build and Verdict then describe the later build that got a different result. Build is empty if the farm could not build the action.
	Direct *DirectAnswer `json:"direct,omitempty"`
	// WithdrawnBy is the challenge that refuted the result, if any.
	WithdrawnBy string `json:"withdrawn_by,omitempty"`
	// Upload is set if a client uploaded the result. Build is then the verified build that contradicts the upload,
	// and Command and Outputs may be truncated.
	Upload *WithdrawnUpload `json:"upload,omitempty"`
	// Warm is true if every run that got this result used directories that its worker had kept from earlier builds.
	Warm bool `json:"warm,omitempty"`
	// Target is the Bazel target of the action. Only ConfirmInvocation sets it, and only if the farm recorded the target.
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
	// Outvoted is true for a flaky test that was reported to Bazel as passed, but whose later verdict has a different status.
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

// Confirm checks the results that this account may have received within the last `since`. It waits for their verdicts, and meanwhile has the farm
// run their validators ahead of new builds. It also checks the steps that made their inputs, however old. The report lists the refuted results,
// the results built from those, and the results that nobody has confirmed. Confirm returns an error if a coordinator or a build is missing.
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
		err = errors.New("a coordinator cannot list the results that came from its cache, because that coordinator runs an earlier release, or did so during the checked period. Upgrade all coordinators, and build again")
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

// awaitVerdicts waits for the verdict of each build whose result this account may have received, and returns those builds, oldest first.
// `unrecorded` is true if the farm's record of early answers is incomplete. All of the account's own builds then count as answered early.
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
		b = now
		if ended() {
			return b, nil
		}
	}
	return nil, errors.New("the farm stopped sending status updates before the build had a verdict")
}
