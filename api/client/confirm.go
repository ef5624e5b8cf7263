package client

import (
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"time"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/api/stored"
	"gavel/cas"
	"gavel/cas/client"
	"gavel/cas/tree"
	"gavel/raftfsm/build"
)

// Confirmed is what became of the results that an account was given before their verdicts.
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
}

// Fallen is a result that a client was given and that did not hold.
type Fallen struct {
	Build string `json:"build"`
	// Action is the number of the action if the build had several, or -1.
	Action  int      `json:"action"`
	Command []string `json:"command"`
	Outputs []string `json:"outputs"`
	Verdict string   `json:"verdict"`
	// With is the input for which the result falls, if other machines agree with the result itself.
	With string `json:"with,omitempty"`
	// Direct is set if the result was a direct answer. Build then is the one that has another result, or
	// empty if the farm could not build the action, and Verdict is that build's.
	Direct *DirectAnswer `json:"direct,omitempty"`
}

// Confirm waits until all builds that this account has submitted in the last while have a verdict. It
// returns the results that did not hold although the account may have been given them early, and those
// that were built with them.
func (f *Farm) Confirm(ctx context.Context, since time.Duration) (*Confirmed, error) {
	info, err := f.Info(ctx)
	if err != nil {
		return nil, refusal.Plain(err)
	}
	out := &Confirmed{Early: info.Early, Fallen: []Fallen{}}
	from := info.FarmMillis - since.Milliseconds()
	answers, err := f.fallenAnswers(ctx, from) // first, because it waits until their builds have ended
	if err != nil {
		return nil, err
	}
	direct := answers.GetAnswers()
	if out.Early = out.Early || answers.GetDirect(); !out.Early {
		return out, nil
	}
	own, err := f.buildsSince(ctx, from)
	if err != nil {
		return nil, err
	}
	store, err := f.blobs()
	if err != nil {
		return nil, err
	}
	out.Builds = len(own)
	doubtful := len(direct) > 0
	for i := range own {
		if own[i], err = f.verdictOf(ctx, own[i]); err != nil {
			return nil, err
		}
		doubtful = doubtful || len(doubted(own[i])) > 0
	}
	if !doubtful {
		return out, nil
	}
	c := newConfirmation(store)
	actions := make([][]numbered, len(own))
	for i, b := range own { // all that holds is known before anything is judged
		actions[i], err = c.actions(ctx, b)
		if errors.Is(err, cas.ErrNotFound) {
			actions[i] = nil // it is older than what the farm keeps
			continue
		}
		if err == nil {
			err = c.learn(ctx, b, actions[i])
		}
		if err != nil {
			return nil, fmt.Errorf("looking at build %x: %w", b.Id[:6], refusal.Plain(err))
		}
	}
	slices.SortStableFunc(direct, func(a, b *gavelv1.FallenAnswer) int { return cmp.Compare(a.GivenMillis, b.GivenMillis) })
	for _, a := range direct {
		if err := c.direct(ctx, a); err != nil {
			return nil, fmt.Errorf("looking at a direct answer of %s: %w", a.WorkerName, refusal.Plain(err))
		}
	}
	// An action with a direct answer may be built after one that used its output, so builds are looked at until
	// nothing more falls.
	for before := -1; before != len(c.named); {
		before = len(c.named)
		for i, b := range own {
			if actions[i] == nil {
				continue
			}
			if err := c.judge(ctx, b, actions[i]); err != nil {
				return nil, fmt.Errorf("looking at build %x: %w", b.Id[:6], refusal.Plain(err))
			}
		}
	}
	out.Fallen, out.Unchecked = append(out.Fallen, c.fallen...), len(c.differs)+len(c.varied)
	return out, nil
}

// doubted lists the attempts of builders that have committed to another result than the delivered
// one. Somebody may have been given it early.
func doubted(b *gavelv1.Build) (out []*gavelv1.Attempt) {
	for _, a := range b.Attempts {
		if a.Round == build.RoundFirst.String() && a.Seat == 0 && len(a.Commitment) > 0 && (!b.Delivered || random(b) || !bytes.Equal(a.Result, b.Result)) {
			out = append(out, a)
		}
	}
	return out
}

// random reports whether a build gives another result each time, or on each machine.
func random(b *gavelv1.Build) bool {
	return b.Verdict == build.NonDeterministic.String() || b.Verdict == build.EnvironmentDependent.String()
}

// buildsSince returns the builds that this account has submitted since a farm time, the oldest first.
func (f *Farm) buildsSince(ctx context.Context, since int64) ([]*gavelv1.Build, error) {
	var own []*gavelv1.Build
	seen := map[string]bool{}
	for skip := uint32(0); ; skip += maxListedBuilds / 2 { // pages overlap, as new builds come meanwhile
		list, err := f.Farm().ListBuilds(ctx, &gavelv1.ListBuildsRequest{Limit: maxListedBuilds, Skip: skip})
		if err != nil {
			return nil, fmt.Errorf("asking for the farm's builds: %w", refusal.Plain(err))
		}
		for _, b := range list.Builds {
			if f.owns(b) && !seen[string(b.Id)] && b.SubmittedMillis >= since {
				seen[string(b.Id)] = true
				own = append(own, b)
			}
		}
		if n := len(list.Builds); n < maxListedBuilds || list.Builds[n-1].SubmittedMillis < since {
			break
		}
	}
	slices.SortStableFunc(own, func(a, b *gavelv1.Build) int { return cmp.Compare(a.SubmittedMillis, b.SubmittedMillis) })
	return own, nil
}

// verdictOf waits for a build's verdict, and for its result if it delivers one.
func (f *Farm) verdictOf(ctx context.Context, b *gavelv1.Build) (*gavelv1.Build, error) {
	if b.State == build.Settled.String() {
		return b, nil
	}
	for now, err := range f.WatchBuild(ctx, [32]byte(b.Id)) {
		if err != nil {
			return nil, refusal.Plain(err)
		}
		b = now
	}
	if b.State != build.Settled.String() {
		return nil, errors.New("the farm stopped reporting before the build had a verdict")
	}
	return b, nil
}

// confirmation finds the results that nobody has confirmed, and follows them through later builds.
type confirmation struct {
	store *client.Client
	// held are the results with a verdict, encoded, by action. An action without a verdict in one build
	// may have one in a later.
	held    map[cas.Digest]map[string]bool
	rebuilt map[cas.Digest]map[string]bool // those of held that others have built again
	varied  map[cas.Digest]bool            // further actions that nothing confirms; see stands
	differs map[cas.Digest]bool            // actions that give another result each time: gavel flaky lists them
	wrong   map[cas.Digest]string          // files that did not hold, and files that were built with them: their names
	fallen  []Fallen
	named   map[place]bool      // those that have fallen
	listed  map[cas.Digest]bool // the actions among fallen
}

func newConfirmation(store *client.Client) *confirmation {
	return &confirmation{
		store: store, held: map[cas.Digest]map[string]bool{}, rebuilt: map[cas.Digest]map[string]bool{}, varied: map[cas.Digest]bool{},
		differs: map[cas.Digest]bool{}, wrong: map[cas.Digest]string{}, named: map[place]bool{}, listed: map[cas.Digest]bool{},
	}
}

// place is an action of a build.
type place struct {
	build  string
	number int
}

// learn notes the results that a build has confirmed.
func (c *confirmation) learn(ctx context.Context, b *gavelv1.Build, actions []numbered) error {
	if !b.Delivered || random(b) {
		if random(b) && len(actions) == 1 {
			c.differs[actions[0].Digest] = true
		}
		return nil
	}
	results, err := c.results(ctx, b.Manifest, b.ManifestBytes, actions)
	if err != nil {
		return err
	}
	for i, m := range results {
		c.hold(b, actions[i].Digest, m)
	}
	return nil
}

// hold notes the result that a build has delivered for an action.
func (c *confirmation) hold(b *gavelv1.Build, d cas.Digest, m *build.Manifest) {
	if c.held[d] == nil {
		c.held[d], c.rebuilt[d] = map[string]bool{}, map[string]bool{}
	}
	result := string(m.Bytes())
	c.held[d][result] = true
	if b.Verdict != build.Unsampled.String() {
		c.rebuilt[d][result] = true
	}
}

// stands reports whether nothing speaks against what the builder of b has made of an action. An action that
// writes the time of day may agree within each later build. So if b has another result each time, two verified
// builds with different results also show that this action does.
func (c *confirmation) stands(b *gavelv1.Build, d cas.Digest, m *build.Manifest) bool {
	if c.held[d][string(m.Bytes())] || c.differs[d] {
		return true
	}
	if random(b) && len(c.rebuilt[d]) > 1 {
		c.varied[d] = true
		return true
	}
	return false
}

// judge notes what may have been given early and was not confirmed, and what was built with that.
func (c *confirmation) judge(ctx context.Context, b *gavelv1.Build, actions []numbered) error {
	for _, a := range doubted(b) {
		if len(a.Manifest) == 0 { // the opening that it left with the farm was another
			for i := range actions {
				c.fell(b, actions[i], &build.Manifest{}, "")
			}
			continue
		}
		given, err := c.results(ctx, a.Manifest, a.ManifestBytes, actions)
		if errors.Is(err, cas.ErrNotFound) {
			continue // nobody was given it
		}
		if err != nil {
			return err
		}
		for i, m := range given {
			if m.Status == build.StatusExited && m.ExitCode == 0 && !c.stands(b, actions[i].Digest, m) {
				c.fell(b, actions[i], m, "")
			}
		}
	}
	if len(c.wrong) == 0 || !b.Delivered {
		return nil
	}
	delivered, err := c.results(ctx, b.Manifest, b.ManifestBytes, actions)
	if err != nil {
		return err
	}
	for i, m := range delivered {
		if c.named[place{string(b.Id), actions[i].number}] {
			continue
		}
		inputs, err := tree.Load(ctx, c.store, actions[i].InputRoot, tree.Limits{})
		if err != nil {
			return err
		}
		for _, d := range inputs.Files() {
			if name, ok := c.wrong[d]; ok {
				c.fell(b, actions[i], m, name)
				break
			}
		}
	}
	return nil
}

// fell notes a result that does not hold, because of an input if one is named.
func (c *confirmation) fell(b *gavelv1.Build, a numbered, m *build.Manifest, with string) {
	at := place{string(b.Id), a.number}
	if !c.named[at] && (with == "" || !c.listed[a.Digest]) { // an action may have been built several times
		c.fallen = append(c.fallen, Fallen{Build: hex.EncodeToString(b.Id), Action: a.number, Command: a.Argv, Outputs: a.Outputs, Verdict: b.Verdict, With: with})
	}
	c.named[at], c.listed[a.Digest] = true, true
	c.spoil(m)
}

// spoil notes that the files of a result are wrong.
func (c *confirmation) spoil(m *build.Manifest) {
	for i := range m.Outputs {
		if o := &m.Outputs[i]; o.Type == build.OutputFile && o.Size > 0 {
			c.wrong[cas.OfSum(o.Digest, int64(o.Size))] = o.Path
		}
	}
}

// numbered is an action with its number in a build that has several, or -1.
type numbered struct {
	*action.Action
	number int
}

// actions returns the actions of a build.
func (c *confirmation) actions(ctx context.Context, b *gavelv1.Build) ([]numbered, error) {
	a, err := stored.Action(ctx, storedReader{c.store}, cas.OfSum([32]byte(b.ActionDigest), int64(b.ActionBytes)))
	if err != nil || a.Rows() == 0 {
		return []numbered{{a, -1}}, err
	}
	rows, err := a.ReadRows(func(d cas.Digest) ([]byte, error) { return storedReader{c.store}.Read(ctx, d) })
	out := make([]numbered, len(rows))
	for i, r := range rows {
		out[i] = numbered{r, i}
	}
	return out, err
}

// results returns the result of each action of a build.
func (c *confirmation) results(ctx context.Context, manifest []byte, size uint64, of []numbered) ([]*build.Manifest, error) {
	m, err := readManifest(ctx, c.store, manifest, size)
	if err != nil || of[0].number < 0 {
		return []*build.Manifest{m}, err
	}
	return action.Split(m, len(of), func(d cas.Digest) ([]byte, error) { return storedReader{c.store}.Read(ctx, d) })
}
