package client

import (
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/api/stored"
	"gavel/cas"
	"gavel/cas/tree"
	"gavel/internal/assurance"
	"gavel/internal/assured"
	"gavel/raftfsm/build"
)

// givenBuild is a build that has ended, and of which an account may have been given a result.
type givenBuild struct {
	*gavelv1.Build
	assurance assurance.Assurance
	early     bool // the account may have read the builder's result before the verdict
	recorded  bool // a coordinator has recorded that it did
	withheld  bool // the account's front end has kept the contradicted result back

	actions []numbered        // nil if the account cannot read them
	results []*build.Manifest // the delivered result of each action; nil if there is none to read
}

// whole stands for all rows of a build together, and for the action of a build that is no shift.
const whole = -1

// of returns how well a row of the delivered result was checked.
func (b *givenBuild) of(row int) assurance.Assurance {
	if row == whole || b.RowChecks == nil {
		return b.assurance
	}
	return assured.OfRow(b.Build, row)
}

// lacks returns why a delivered row is not one that other machines confirm, or nil.
func (b *givenBuild) lacks(row int) error { return b.of(row).Meets(assurance.Order{Confirmations: 1}) }

// refuted reports whether the farm delivered a row that must not be used.
func (b *givenBuild) refuted(row int) bool {
	return b.Delivered && b.of(row).Meets(assurance.Order{}) != nil
}

// keptBack reports whether no client got a delivered row. No front end hands out a row of a shift that is
// contradicted or has no verdict.
func (b *givenBuild) keptBack(row int) bool {
	a := b.of(row)
	a.Withdrawn = false // that came later
	return b.withheld && b.RowChecks == nil || row != whole && a.Meets(assurance.Order{}) != nil
}

// random reports whether a row gives another result each time, or on each machine.
func (b *givenBuild) random(row int) bool {
	return errors.Is(b.lacks(row), assurance.ErrNotReproducible)
}

// doubted lists the attempts of builders whose results may have been given early, and that no verdict stands by.
func (b *givenBuild) doubted() (out []*gavelv1.Attempt) {
	for _, a := range b.Attempts {
		builder := a.Round == build.RoundFirst.String() && a.Seat == 0 && len(a.Commitment) > 0
		if b.early && builder && (!b.Delivered || b.random(whole) || b.refuted(whole) || !bytes.Equal(a.Result, b.Result)) {
			out = append(out, a)
		}
	}
	return out
}

// suspect reports whether the account may have a result of the build that other machines do not confirm.
func (b *givenBuild) suspect() bool {
	return b.Delivered && b.lacks(whole) != nil || len(b.doubted()) > 0
}

// blobSource reads an account's blobs.
type blobSource interface {
	cas.Store
	cas.Fetcher
}

// confirmation finds the results that nobody has confirmed, and follows them through later builds.
type confirmation struct {
	store     blobSource
	hasDirect bool // the farm gives direct answers
	// held are the results with a verdict, encoded, by action. An action without a verdict in one build
	// may have one in a later.
	held    map[cas.Digest]map[string]bool
	rebuilt map[cas.Digest]map[string]bool // those of held that others have built again
	varied  map[cas.Digest]bool            // further actions that nothing confirms; see stands
	differs map[cas.Digest]bool            // actions that give another result each time: gavel flaky lists them
	wrong   map[cas.Digest]string          // files that did not hold, and files that were built with them: their names
	named   map[place]bool                 // those that are refuted
	listed  map[cas.Digest]bool            // the actions among refuted

	refuted                     []Fallen
	notRebuilt, notReproducible []Unconfirmed
}

func newConfirmation(store blobSource) *confirmation {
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

// look judges builds, the oldest first, and direct answers that the farm did not confirm.
func (c *confirmation) look(ctx context.Context, given []*givenBuild, direct []*gavelv1.FallenAnswer) error {
	if len(direct)+len(c.wrong) == 0 && !c.hasDirect && !slices.ContainsFunc(given, (*givenBuild).suspect) {
		return nil
	}
	each := func(do func(context.Context, *givenBuild) error) error {
		for _, b := range given {
			if err := do(ctx, b); err != nil {
				return fmt.Errorf("looking at build %x: %w", b.Id[:6], refusal.Plain(err))
			}
		}
		return nil
	}
	if err := each(c.learn); err != nil { // all that holds is known before anything is judged
		return err
	}
	slices.SortStableFunc(direct, func(a, b *gavelv1.FallenAnswer) int { return cmp.Compare(a.GivenMillis, b.GivenMillis) })
	for _, a := range direct {
		if err := c.direct(ctx, a); err != nil {
			return fmt.Errorf("looking at a direct answer of %s: %w", a.WorkerName, refusal.Plain(err))
		}
	}
	if err := each(c.judge); err != nil {
		return err
	}
	// An action with a direct answer may be built after one that used its output, so builds are looked at until
	// nothing more falls.
	for before := -1; before != len(c.named) && len(c.wrong) > 0; {
		before = len(c.named)
		if err := each(c.inherit); err != nil {
			return err
		}
	}
	c.listUnconfirmed(given)
	return nil
}

// learn reads the actions and results of a build, and notes those that hold.
func (c *confirmation) learn(ctx context.Context, b *givenBuild) (err error) {
	if b.actions, err = c.actions(ctx, b.Build); err == nil && b.Delivered {
		b.results, err = c.results(ctx, b.Manifest, b.ManifestBytes, b.actions)
	}
	if errors.Is(err, cas.ErrNotFound) { // it is older than what the farm keeps, or another account's
		b.actions, b.results = nil, nil
		return nil
	}
	if err != nil {
		return err
	}
	for i, a := range b.actions {
		switch {
		case b.refuted(a.number):
		case b.random(a.number):
			if len(b.actions) == 1 || b.RowChecks != nil { // before rules 9 nothing says which row it is
				c.differs[a.Digest] = true
			}
		case b.results != nil:
			c.hold(b, a, b.results[i])
		}
	}
	return nil
}

// hold notes the result that a build has delivered for an action.
func (c *confirmation) hold(b *givenBuild, a numbered, m *build.Manifest) {
	d := a.Digest
	if c.held[d] == nil {
		c.held[d], c.rebuilt[d] = map[string]bool{}, map[string]bool{}
	}
	result := string(m.Bytes())
	c.held[d][result] = true
	if b.lacks(a.number) == nil {
		c.rebuilt[d][result] = true
	}
}

// stands reports whether nothing speaks against what the builder of b has made of an action. If other machines
// have contradicted it, only a verified build can restore it. An action that writes the time of day may agree within
// each later build. So if results in b changed, two verified builds with different results also show that this action does.
func (c *confirmation) stands(b *givenBuild, a numbered, m *build.Manifest) bool {
	d, result, contradicted := a.Digest, m.Bytes(), b.Delivered && !b.random(a.number)
	if c.rebuilt[d][string(result)] || c.held[d][string(result)] && !contradicted || c.differs[d] {
		return true
	}
	if (b.random(whole) || assured.Wavers(b.Build)) && len(c.rebuilt[d]) > 1 {
		c.varied[d] = true
		return true
	}
	return false
}

// judge notes the results of a build that may have been given and did not hold.
func (c *confirmation) judge(ctx context.Context, b *givenBuild) error {
	if b.actions == nil {
		if b.refuted(whole) && !b.keptBack(whole) || len(b.doubted()) > 0 {
			c.fell(b, unknownAction, &build.Manifest{}, "")
		}
		return nil
	}
	for i, m := range b.results {
		a := b.actions[i]
		overtaken := errors.Is(b.lacks(whole), assurance.ErrNotRebuilt) && len(c.rebuilt[a.Digest]) == 1 // by a verified build of the action
		if (b.refuted(a.number) && !b.keptBack(a.number) || overtaken) && succeeded(m) && !c.stands(b, a, m) {
			c.fell(b, a, m, "")
		}
	}
	for _, a := range b.doubted() {
		var given []*build.Manifest
		err := cas.ErrNotFound
		if len(a.Manifest) > 0 {
			given, err = c.results(ctx, a.Manifest, a.ManifestBytes, b.actions)
		}
		switch {
		case err == nil:
		case !errors.Is(err, cas.ErrNotFound):
			return err
		case b.recorded, len(a.Manifest) == 0: // it is gone, or the opening that it left with the farm was another
			for _, of := range b.actions {
				c.fell(b, of, &build.Manifest{}, "")
			}
		}
		for i, m := range given {
			if succeeded(m) && !c.stands(b, b.actions[i], m) {
				c.fell(b, b.actions[i], m, "")
			}
		}
	}
	return nil
}

func succeeded(m *build.Manifest) bool {
	return m.Status == build.StatusMissingOutput || m.Status == build.StatusExited && m.ExitCode == 0
}

// inherit notes the results of a build that were made from a file that did not hold.
func (c *confirmation) inherit(ctx context.Context, b *givenBuild) error {
	for i, m := range b.results {
		if c.named[place{string(b.Id), b.actions[i].number}] {
			continue
		}
		inputs, err := tree.Load(ctx, c.store, b.actions[i].InputRoot, tree.Limits{})
		if err != nil {
			return err
		}
		for _, d := range inputs.Files() {
			if name, ok := c.wrong[d]; ok {
				c.fell(b, b.actions[i], m, name)
				break
			}
		}
	}
	return nil
}

// fell notes a result that does not hold, because of an input if one is named.
func (c *confirmation) fell(b *givenBuild, a numbered, m *build.Manifest, with string) {
	at := place{string(b.Id), a.number}
	if !c.named[at] && (with == "" || !c.listed[a.Digest]) { // an action may have been built several times
		c.refuted = append(c.refuted, Fallen{
			Build: hex.EncodeToString(b.Id), Action: a.number, Command: a.Argv, Outputs: a.Outputs, Verdict: b.Verdict, With: with,
			WithdrawnBy: hex.EncodeToString(b.WithdrawnBy),
		})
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

// listUnconfirmed lists each action once whose result is not refuted and was not confirmed either.
func (c *confirmation) listUnconfirmed(given []*givenBuild) {
	seen := map[cas.Digest]bool{}
	add := func(to *[]Unconfirmed, b *givenBuild, a numbered) {
		if !c.named[place{string(b.Id), a.number}] && (a == unknownAction || !seen[a.Digest]) {
			*to, seen[a.Digest] = append(*to, Unconfirmed{Build: hex.EncodeToString(b.Id), Action: a.number, Command: a.Argv, Outputs: a.Outputs}), true
		}
	}
	for _, b := range given {
		unsampled := errors.Is(b.lacks(whole), assurance.ErrNotRebuilt)
		switch {
		case b.actions != nil, !b.Delivered, b.keptBack(whole):
		case b.random(whole):
			add(&c.notReproducible, b, unknownAction)
		case b.lacks(whole) != nil:
			add(&c.notRebuilt, b, unknownAction)
		}
		for i, m := range b.results {
			// A direct answer stands if two verified builds of its action differ, but neither confirms it.
			switch d := b.actions[i].Digest; {
			case c.differs[d], c.varied[d], c.hasDirect && len(c.rebuilt[d]) > 1:
				add(&c.notReproducible, b, b.actions[i])
			case unsampled && succeeded(m) && !c.rebuilt[d][string(m.Bytes())]:
				add(&c.notRebuilt, b, b.actions[i])
			}
		}
	}
}

// numbered is an action with its number in a build that has several, or -1.
type numbered struct {
	*action.Action
	number int
}

// unknownAction stands for the actions of a build that the account cannot read.
var unknownAction = numbered{&action.Action{Argv: []string{}, Outputs: []string{}}, -1}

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

// results returns the result of each action of a build. A shift that failed as a whole has none.
func (c *confirmation) results(ctx context.Context, manifest []byte, size uint64, of []numbered) ([]*build.Manifest, error) {
	m, err := readManifest(ctx, c.store, manifest, size)
	switch {
	case err != nil:
		return nil, err
	case of[0].number < 0:
		return []*build.Manifest{m}, nil
	case m.Status != build.StatusExited || m.ExitCode != 0:
		return nil, nil
	}
	return action.Split(m, len(of), func(d cas.Digest) ([]byte, error) { return storedReader{c.store}.Read(ctx, d) })
}
