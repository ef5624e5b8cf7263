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
	"gavel/internal/protocol/assured"
	"gavel/raftfsm/build"
)

// givenBuild is a finished build whose result the account may have received.
type givenBuild struct {
	*gavelv1.Build
	assurance assurance.Assurance
	early     bool // the account may have read the builder's result before the verdict
	recorded  bool // a coordinator recorded that the account read the result before the verdict
	withheld  bool // other machines contradicted the result, so the Remote Execution API (REAPI) front end did not hand it out

	actions []numberedAction  // nil if the account cannot read the actions
	results []*build.Manifest // the delivered result of each action; nil if no result can be read
}

// wholeBuild is a row number that stands for an entire build: all rows of a shift, or the single action of
// any other build.
const wholeBuild = -1

// assuranceOf returns the assurance of one row of the delivered result: how well other machines checked it.
func (b *givenBuild) assuranceOf(row int) assurance.Assurance {
	if row == wholeBuild || b.RowChecks == nil {
		return b.assurance
	}
	return assured.OfRow(b.Build, row)
}

// lacks returns an error that says why a delivered row is unconfirmed, or nil if other machines confirm the row.
func (b *givenBuild) lacks(row int) error {
	return b.assuranceOf(row).Meets(assurance.Confirmed())
}

// weak reports whether the delivered result is poorly checked: either nobody rebuilt it, or no machine built it cold.
func (b *givenBuild) weak() bool {
	err := b.lacks(wholeBuild)
	return errors.Is(err, assurance.ErrNotRebuilt) || errors.Is(err, assurance.ErrWarm)
}

// refuted reports whether the farm delivered a row that must not be used, because it is withdrawn, contradicted or without a verdict.
func (b *givenBuild) refuted(row int) bool {
	return b.Delivered && b.assuranceOf(row).Meets(assurance.Order{}) != nil
}

// keptBack reports whether the front end that serves Bazel kept a delivered row from its clients. A front end never
// hands out a row of a shift if the row is contradicted or has no verdict.
func (b *givenBuild) keptBack(row int) bool {
	a := b.assuranceOf(row)
	a.Withdrawn = false // ignore a withdrawal, because clients may have received the row before it was withdrawn
	return b.withheld && b.RowChecks == nil || row != wholeBuild && a.Meets(assurance.Order{}) != nil
}

// notReproducible reports whether a row is not reproducible: its result differs on each run or on each machine.
func (b *givenBuild) notReproducible(row int) bool {
	return errors.Is(b.lacks(row), assurance.ErrNotReproducible)
}

// doubted returns the builder's attempts whose results the account may have received early, and that the verdict then did not confirm.
func (b *givenBuild) doubted() (out []*gavelv1.Attempt) {
	for _, a := range b.Attempts {
		builder := a.Round == build.RoundFirst.String() && a.Seat == 0 && len(a.Commitment) > 0
		if b.early && builder && (!b.Delivered || b.notReproducible(wholeBuild) || b.refuted(wholeBuild) || !bytes.Equal(a.Result, b.Result)) {
			out = append(out, a)
		}
	}
	return out
}

type blobSource interface {
	cas.Store
	cas.Fetcher
}

// confirmation is the working state of Farm.Confirm. It collects refuted and unconfirmed results, and traces refuted files through later builds.
type confirmation struct {
	store     blobSource
	hasDirect bool // the farm gives direct answers
	// held maps an action's digest to the set of results (encoded manifests) that a verdict accepted, in any of the checked
	// builds. One set serves all builds, because an action that gets no verdict in one build may get one in a later build.
	held    map[cas.Digest]map[string]bool
	rebuilt map[cas.Digest]map[string]bool // the results in held that other machines have rebuilt
	varied  map[cas.Digest]bool            // actions whose verified builds disagree with each other; set by c.stands
	differs map[cas.Digest]bool            // actions whose result differs on each run; gavel flaky lists them
	wrong   map[cas.Digest]string          // digest → path, for each refuted file and each file built from one
	named   map[place]bool                 // the refuted actions, by build and row
	listed  map[cas.Digest]bool            // digests of the actions that already have an entry in c.refuted
	once    map[place]bool                 // the tests that ran only once, at the requester's wish

	refuted                     []Fallen
	notRebuilt, notReproducible []Unconfirmed
}

func newConfirmation(store blobSource) *confirmation {
	return &confirmation{
		store: store, held: map[cas.Digest]map[string]bool{}, rebuilt: map[cas.Digest]map[string]bool{}, varied: map[cas.Digest]bool{},
		differs: map[cas.Digest]bool{}, wrong: map[cas.Digest]string{}, named: map[place]bool{}, listed: map[cas.Digest]bool{},
		once: map[place]bool{},
	}
}

type place struct {
	build  string
	number int
}

// look finds the refuted and unconfirmed results, and stores them in c. `given` must be sorted oldest first. `direct`
// holds the direct answers that the farm did not confirm.
func (c *confirmation) look(ctx context.Context, given []*givenBuild, direct []*gavelv1.FallenAnswer) error {
	each := func(do func(context.Context, *givenBuild) error) error {
		for _, b := range given {
			if err := do(ctx, b); err != nil {
				return fmt.Errorf("checking build %x: %w", b.Id[:6], refusal.Plain(err))
			}
		}
		return nil
	}
	if err := each(c.learn); err != nil { // collect the accepted results of all builds first, because one build may confirm another's result
		return err
	}
	slices.SortStableFunc(direct, func(a, b *gavelv1.FallenAnswer) int { return cmp.Compare(a.GivenMillis, b.GivenMillis) })
	for _, a := range direct {
		if err := c.recordRefutedDirect(ctx, a); err != nil {
			return fmt.Errorf("checking a direct answer from %s: %w", a.WorkerName, refusal.Plain(err))
		}
	}
	if err := each(c.judge); err != nil {
		return err
	}
	// A direct answer is handed out before its action is built, so the build that used an output may come before
	// the build that produced it. One pass in build order can therefore miss results. Repeat the pass until it
	// refutes nothing new.
	for before := -1; before != len(c.named) && len(c.wrong) > 0; {
		before = len(c.named)
		if err := each(c.inherit); err != nil {
			return err
		}
	}
	c.listUnconfirmed(given)
	return nil
}

func (c *confirmation) read(ctx context.Context, b *givenBuild) (err error) {
	if b.actions, err = c.actions(ctx, b.Build); err == nil && b.Delivered {
		b.results, err = c.results(ctx, b.Manifest, b.ManifestBytes, b.actions)
	}
	if errors.Is(err, cas.ErrNotFound) { // the farm has deleted the blob, or it belongs to another account
		b.actions, b.results = nil, nil
		return nil
	}
	return err
}

// learn reads a build, and records the results that its verdict accepted.
func (c *confirmation) learn(ctx context.Context, b *givenBuild) error {
	if err := c.read(ctx, b); err != nil {
		return err
	}
	for i, a := range b.actions {
		switch {
		case b.refuted(a.number):
		case b.notReproducible(a.number):
			if len(b.actions) == 1 || b.RowChecks != nil { // before rules version 9, the farm does not record which row of a shift differs
				c.differs[a.Digest] = true
			}
		case b.results != nil:
			c.hold(b, a, b.results[i])
		}
	}
	return nil
}

// hold adds the result that a build delivered for an action to c.held, and also to c.rebuilt if other machines
// confirmed that result.
func (c *confirmation) hold(b *givenBuild, a numberedAction, m *build.Manifest) {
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

// stands reports whether m, the builder's result for an action of build b, can still be trusted. If other machines
// contradicted m, then m is trusted only if a verified build has the same result.
//
// There is one exception. An action that writes the time of day can pass verification when its runs are close
// together, yet give another result in the next build. So if the results within b varied, and two verified builds
// of the action also disagree, stands marks the action as not reproducible and returns true.
func (c *confirmation) stands(b *givenBuild, a numberedAction, m *build.Manifest) bool {
	d, result, contradicted := a.Digest, m.Bytes(), b.Delivered && !b.notReproducible(a.number)
	if c.rebuilt[d][string(result)] || c.held[d][string(result)] && !contradicted || c.differs[d] {
		return true
	}
	if (b.notReproducible(wholeBuild) || assured.Wavers(b.Build)) && len(c.rebuilt[d]) > 1 {
		c.varied[d] = true
		return true
	}
	return false
}

// judge records each refuted result of build b that the account may have received.
func (c *confirmation) judge(ctx context.Context, b *givenBuild) error {
	if b.actions == nil {
		if b.refuted(wholeBuild) && !b.keptBack(wholeBuild) || len(b.doubted()) > 0 {
			c.recordRefuted(b, unknownAction, &build.Manifest{}, "")
		}
		return nil
	}
	for i, m := range b.results {
		a := b.actions[i]
		overtaken := b.weak() && len(c.rebuilt[a.Digest]) == 1 // b is poorly checked, but verified builds of the same action agree on one result
		if (b.refuted(a.number) && !b.keptBack(a.number) || overtaken) && succeeded(m) && !c.stands(b, a, m) {
			c.recordRefuted(b, a, m, "")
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
		case b.recorded, len(a.Manifest) == 0: // the builder's result was deleted or never validly revealed, so report every action
			for _, of := range b.actions {
				c.recordRefuted(b, of, &build.Manifest{}, "")
			}
		}
		for i, m := range given {
			if succeeded(m) && !c.stands(b, b.actions[i], m) {
				c.recordRefuted(b, b.actions[i], m, "")
			}
		}
	}
	return nil
}

func succeeded(m *build.Manifest) bool {
	return m.Status == build.StatusMissingOutput || m.Status == build.StatusExited && m.ExitCode == 0
}

// inherit marks a build's results as refuted if one of their input files is refuted.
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
				c.recordRefuted(b, b.actions[i], m, name)
				break
			}
		}
	}
	return nil
}

// recordRefuted records a refuted result. `with` names the refuted input that made the result wrong, or is
// empty.
func (c *confirmation) recordRefuted(b *givenBuild, a numberedAction, m *build.Manifest, with string) {
	at := place{string(b.Id), a.number}
	if !c.named[at] && (with == "" || !c.listed[a.Digest]) { // list an action with a refuted input only once, even if it was built again
		c.refuted = append(c.refuted, Fallen{
			Build: hex.EncodeToString(b.Id), Action: a.number, Command: a.Argv, Outputs: a.Outputs, Verdict: b.Verdict, With: with,
			WithdrawnBy: hex.EncodeToString(b.WithdrawnBy), Warm: b.assurance.Warm,
		})
	}
	c.named[at], c.listed[a.Digest] = true, true
	c.spoil(m)
}

// spoil adds a result's non-empty output files to c.wrong, so that results built from those files are refuted too.
func (c *confirmation) spoil(m *build.Manifest) {
	for i := range m.Outputs {
		if o := &m.Outputs[i]; o.Type == build.OutputFile && o.Size > 0 {
			c.wrong[cas.OfSum(o.Digest, int64(o.Size))] = o.Path
		}
	}
}

// listUnconfirmed lists the actions whose results are neither refuted nor
// confirmed. It lists each action once.
func (c *confirmation) listUnconfirmed(given []*givenBuild) {
	seen := map[cas.Digest]bool{}
	add := func(to *[]Unconfirmed, b *givenBuild, a numberedAction) {
		if !c.named[place{string(b.Id), a.number}] && (a == unknownAction || !seen[a.Digest]) {
			*to, seen[a.Digest] = append(*to, Unconfirmed{Build: hex.EncodeToString(b.Id), Action: a.number, Command: a.Argv, Outputs: a.Outputs, Warm: b.assurance.Warm}), true
		}
	}
	for _, b := range given {
		switch {
		case b.actions != nil, !b.Delivered, b.keptBack(wholeBuild):
		case b.notReproducible(wholeBuild):
			add(&c.notReproducible, b, unknownAction)
		case b.lacks(wholeBuild) != nil:
			add(&c.notRebuilt, b, unknownAction)
		}
		for i, m := range b.results {
			switch d := b.actions[i].Digest; {
			case b.Once && b.actions[i].Test:
				c.once[place{string(b.Id), b.actions[i].number}] = true
			case c.varies(d):
				add(&c.notReproducible, b, b.actions[i])
			case b.weak() && succeeded(m) && !c.rebuilt[d][string(m.Bytes())]:
				add(&c.notRebuilt, b, b.actions[i])
			}
		}
	}
}

// varies reports whether an action gives different results from run to run. On a farm that gives direct answers, two
// verified builds with different results are enough. The action's direct answer is then neither refuted nor confirmed.
func (c *confirmation) varies(action cas.Digest) bool {
	return c.differs[action] || c.varied[action] || c.hasDirect && len(c.rebuilt[action]) > 1
}

// numberedAction pairs an action with its row number. The number is -1 if the build is not a shift.
type numberedAction struct {
	*action.Action
	number int
}

// unknownAction is a placeholder for actions that the account cannot read.
var unknownAction = numberedAction{&action.Action{Argv: []string{}, Outputs: []string{}}, -1}

func (c *confirmation) actions(ctx context.Context, b *gavelv1.Build) ([]numberedAction, error) {
	a, err := stored.Action(ctx, storedReader{c.store}, cas.OfSum([32]byte(b.ActionDigest), int64(b.ActionBytes)))
	if err != nil || a.Rows() == 0 {
		return []numberedAction{{a, -1}}, err
	}
	rows, err := a.ReadRows(func(d cas.Digest) ([]byte, error) { return storedReader{c.store}.Read(ctx, d) })
	out := make([]numberedAction, len(rows))
	for i, r := range rows {
		out[i] = numberedAction{r, i}
	}
	return out, err
}

// results returns one result per action of a build. It returns no results for a shift that failed as a whole.
func (c *confirmation) results(ctx context.Context, manifest []byte, size uint64, of []numberedAction) ([]*build.Manifest, error) {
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
