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
	c.Fallen, c.NotReproducible, c.NotRebuilt = append(c.Fallen, o.Fallen...), append(c.NotReproducible, o.NotReproducible...), append(c.NotRebuilt, o.NotRebuilt...)
}

// ErrOtherKey is wrapped by an error of Confirm if the results that it should look at are probably another account's.
var ErrOtherKey = errors.New("this key was given no results in that time, but Bazel without a proxy was: give --key FARM/keys/local")

// Confirm waits until all builds that this account had in the last while have a verdict. It returns the
// results that did not hold although the account may have been given them, those that were built with them, and
// those that nobody has confirmed. It returns an error unless it could look at all of them.
func (f *Farm) Confirm(ctx context.Context, since time.Duration) (*Confirmed, error) {
	info, err := f.Info(ctx)
	if err != nil {
		return nil, refusal.Plain(err)
	}
	from := info.FarmMillis - since.Milliseconds()
	answers, err := f.fallenAnswers(ctx, from) // first, because it waits until their builds have ended
	if err != nil {
		return nil, err
	}
	out := &Confirmed{Early: info.Early || answers.GetDirect(), Fallen: []Fallen{}}
	given, err := f.givenSince(ctx, from, out.Early)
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
	if err := c.look(ctx, given, answers.GetAnswers()); err != nil {
		return nil, err
	}
	out.Fallen, out.NotRebuilt, out.NotReproducible = append(out.Fallen, c.fallen...), c.notRebuilt, c.notReproducible
	out.Unchecked = len(out.NotReproducible)
	return out, nil
}

// givenSince returns the builds of which this account may have been given a result since a farm time, the oldest
// first. It waits for their verdicts.
func (f *Farm) givenSince(ctx context.Context, since int64, early bool) ([]*givenBuild, error) {
	list, err := f.Given(ctx, since)
	if status.Code(err) == codes.Unimplemented {
		return nil, refusal.Because(errors.New("the farm runs an earlier release, which does not record the results that it gives: upgrade its coordinators"))
	}
	if status.Code(err) == codes.NotFound {
		return nil, refusal.Because(ErrOtherKey)
	}
	if err != nil {
		return nil, refusal.Plain(err)
	}
	var out []*givenBuild
	for _, g := range list {
		b, err := f.verdictOf(ctx, g.Build)
		if err != nil {
			return nil, err
		}
		out = append(out, &givenBuild{Build: b, assurance: assured.Of(b), recorded: g.Early, early: g.Early || early && f.owns(b)})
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
