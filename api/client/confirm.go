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
	"gavel/internal/assured"
	"gavel/raftfsm/build"
)

// Confirmed is what became of the results that an account was given.
type Confirmed struct {
	// Early says whether the farm gives results before their verdicts.
	Early bool `json:"early"`
	// Builds are how many were looked at. One build can have many actions.
	Builds int `json:"builds"`
	// Fallen are the results that did not hold, and what was built with them. Each comes after the
	// one that it was built with.
	Fallen []Fallen `json:"fallen"`
	// Unchecked is how many actions give another result each time, or on each machine. Nothing confirms theirs.
	Unchecked int `json:"unchecked,omitempty"`
	// NotReproducible are these actions.
	NotReproducible []Unconfirmed `json:"not_reproducible,omitempty"`
	// NotRebuilt are the results that nobody built again.
	NotRebuilt []Unconfirmed `json:"not_rebuilt,omitempty"`
	// Uploads are the results that a client has uploaded and the account has used. No verified build has confirmed them.
	Uploads []UsedUpload `json:"uploads,omitempty"`
	// Nothing says that the account was given no result at all, not even from the cache.
	Nothing bool `json:"nothing,omitempty"`
	// Keyless says that programs without a key on this machine were given results that may not hold. They have
	// another account, which was not looked at.
	Keyless bool `json:"keyless,omitempty"`
	// Partial says that a coordinator began its record of cache hits within that time, such as at its upgrade.
	Partial bool `json:"partial,omitempty"`
}

// Fallen is a result that a client was given and that did not hold.
type Fallen struct {
	Build string `json:"build"`
	// Action is the number of the action if the build had several, or -1.
	Action int `json:"action"`
	// Command and Outputs are empty if the farm no longer has them, or if another account built the result.
	Command []string `json:"command"`
	Outputs []string `json:"outputs"`
	Verdict string   `json:"verdict"`
	// With is the input for which the result falls, if other machines agree with the result itself.
	With string `json:"with,omitempty"`
	// Direct is set if the result was a direct answer. Build then is the one that has another result, or
	// empty if the farm could not build the action, and Verdict is that build's.
	Direct *DirectAnswer `json:"direct,omitempty"`
	// WithdrawnBy is the challenge that refuted the result, if one did.
	WithdrawnBy string `json:"withdrawn_by,omitempty"`
	// Upload is set if a client has uploaded the result. Build then is the verified one that contradicts it, and
	// Command and Outputs may be cut short.
	Upload *WithdrawnUpload `json:"upload,omitempty"`
}

// Unconfirmed is a result that nothing refutes and no other machine confirms. Its fields are those of Fallen.
type Unconfirmed struct {
	Build   string   `json:"build"`
	Action  int      `json:"action"`
	Command []string `json:"command"`
	Outputs []string `json:"outputs"`
}

// Add adds what became of another account's results.
func (c *Confirmed) Add(o *Confirmed) {
	c.Early, c.Builds, c.Unchecked = c.Early || o.Early, c.Builds+o.Builds, c.Unchecked+o.Unchecked
	c.Uploads = append(c.Uploads, o.Uploads...)
	c.Nothing, c.Keyless, c.Partial = c.Nothing && o.Nothing, c.Keyless && o.Keyless, c.Partial || o.Partial
	for _, x := range o.Fallen {
		// Both accounts hear of an upload that one has made and the other's build has withdrawn.
		if x.Upload == nil || !slices.ContainsFunc(c.Fallen, func(y Fallen) bool { return y.Upload != nil && *y.Upload == *x.Upload }) {
			c.Fallen = append(c.Fallen, x)
		}
	}
	c.NotReproducible, c.NotRebuilt = append(c.NotReproducible, o.NotReproducible...), append(c.NotRebuilt, o.NotRebuilt...)
}

// Confirm waits until all builds that this account had in the last while have a verdict. Meanwhile their
// rebuilds come before first runs. It returns the results that did not hold although the account may have been
// given them, those that were built with them, and those that nobody has confirmed. It returns an error if a
// coordinator or a build is missing.
func (f *Farm) Confirm(ctx context.Context, since time.Duration) (*Confirmed, error) {
	begun := time.Now()
	info, err := f.Info(ctx)
	if err != nil {
		return nil, refusal.Plain(err)
	}
	defer f.hurry(ctx, build.Rules(info.Rules))()
	from := info.FarmMillis - since.Milliseconds()
	answers, err := f.refutedAnswers(ctx, from) // first, because it waits until their builds have ended
	if err != nil {
		return nil, err
	}
	out := &Confirmed{Early: info.Early || answers.GetDirect()}
	list, err := f.Given(ctx, &gavelv1.GivenRequest{WindowMillis: since.Milliseconds() + time.Since(begun).Milliseconds()})
	if status.Code(err) == codes.Unimplemented {
		return nil, refusal.Because(errors.New("the farm runs an earlier release, which does not record the results that it gives: upgrade its coordinators"))
	}
	if err != nil {
		return nil, refusal.Plain(err)
	}
	out.Nothing, out.Keyless, out.Partial = !list.Some, list.Keyless, list.Partial
	given, err := f.ended(ctx, list.Builds, out.Early && list.Partial)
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
	out.Fallen, out.Uploads = sortUploads(list.Uploads)
	out.Fallen, out.NotRebuilt, out.NotReproducible = append(out.Fallen, c.refuted...), c.notRebuilt, c.notReproducible
	out.Unchecked = len(out.NotReproducible)
	return out, nil
}

// ended waits for the verdicts of the builds whose results this account may have, and returns them, the oldest
// first. unrecorded says that the farm may have given early answers before it kept a record of them.
func (f *Farm) ended(ctx context.Context, list []*gavelv1.GivenBuild, unrecorded bool) (out []*givenBuild, err error) {
	for _, g := range list {
		b, early := g.Build, g.Early || unrecorded && f.owns(g.Build)
		if !early && b.Verdict == "" {
			continue // nobody has its result
		}
		if b, err = f.verdictOf(ctx, b); err != nil {
			return nil, err
		}
		out = append(out, &givenBuild{Build: b, assurance: assured.Of(b), recorded: g.Early, early: early, withheld: g.Withheld})
	}
	slices.SortStableFunc(out, func(a, b *givenBuild) int { return cmp.Compare(a.SubmittedMillis, b.SubmittedMillis) })
	return out, nil
}

// verdictOf waits for a build's verdict, and for its result if it delivers one.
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
	return nil, errors.New("the farm stopped reporting before the build had a verdict")
}
