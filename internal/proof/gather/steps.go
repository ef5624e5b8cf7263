package gather

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"gavel/internal/base/shortid"
	"gavel/internal/proof/lineage"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/attest"
)

// tryNextProducers takes the next untried producer of each file, and fetches the evidence for all of them in one call.
func (w *walker) tryNextProducers(ctx context.Context, level []*file) error {
	if err := w.skipStrangers(ctx, level); err != nil {
		return err
	}
	var next []*step
	for _, f := range level {
		p := f.untried[0]
		if rank(p) == rankPending {
			return fmt.Errorf("the step that made %s %w", f.path, ErrPending)
		}
		s := w.step(p)
		if len(s.offers) == 0 { // a Survey knew only its name
			s.Producer = p
			s.placeBelow(f, p.Path)
		}
		f.untried, f.tried, s.offers = f.untried[1:], append(f.tried, s), append(s.offers, f)
		f.madeAt[s] = p.Path
		next = append(next, s)
	}
	if len(w.steps) > lineage.MaxSteps {
		return fmt.Errorf("the file depends on more than %d steps, which is too many for a proof", lineage.MaxSteps)
	}
	if err := w.follow(ctx, next); err != nil {
		return err
	}
	for i, f := range level {
		if next[i].unsettled == 0 {
			f.settle(next[i])
		}
	}
	return nil
}

// step returns the one node of a step.
func (w *walker) step(p lineage.Producer) *step {
	if w.steps[keyOf(p)] == nil {
		w.steps[keyOf(p)] = &step{Producer: p}
	}
	return w.steps[keyOf(p)]
}

// follow fetches the evidence of the steps, and makes each wait for its inputs. The inputs of a refuted step do not matter.
func (w *walker) follow(ctx context.Context, steps []*step) error {
	if err := w.fetchEvidence(ctx, steps); err != nil {
		return err
	}
	for _, s := range steps {
		if err := ctx.Err(); err != nil { // a level may have thousands of steps, each with a million inputs
			return err
		}
		if s.followed || s.Refuted || s.repeats {
			continue
		}
		s.followed = true
		if err := w.awaitInputs(s); err != nil {
			return s.unreadable(err)
		}
	}
	return nil
}

func (s *step) unreadable(err error) error {
	return fmt.Errorf("reading the step that made %s, in build %s: %w", cmp.Or(s.Path, "a result"), shortid.Of(s.Build), err)
}

// fetchEvidence fetches from the farm the evidence of those steps that lack it.
func (w *walker) fetchEvidence(ctx context.Context, steps []*step) error {
	seen := map[*step]bool{}
	steps = slices.DeleteFunc(slices.Clone(steps), func(s *step) bool {
		again := seen[s]
		seen[s] = true
		return again || len(s.evidence.Actions) > 0
	})
	if len(steps) == 0 {
		return nil
	}
	of := make([]lineage.Producer, len(steps))
	for i, s := range steps {
		of[i] = s.Producer
	}
	got, err := w.farm.Evidence(ctx, of)
	if err != nil {
		return err
	}
	w.proof.Genesis, w.proof.Status = got.Genesis, got.Status
	w.blobs.Add(got.Blobs...)
	if w.surveying {
		w.unchecked = append(w.unchecked, got.Blobs...)
	}
	builds := make(map[build.ID]lineage.Build, len(got.Builds))
	for _, b := range got.Builds {
		if !w.Provenances {
			b.Provenances = nil
		}
		builds[b.ID] = b
	}
	for _, s := range steps {
		if err := w.readStep(s, builds[s.Build]); err != nil {
			return s.unreadable(err)
		}
	}
	return nil
}

// readStep fills in s from the evidence of its build.
func (w *walker) readStep(s *step, b lineage.Build) (err error) {
	at := slices.IndexFunc(b.Actions, func(a lineage.Action) bool { return a.Row == s.Row && s.Refuted && manifestHasFile(a.Refuted, s.File) })
	if at < 0 && (!s.Refuted || s.Assurance.Withdrawn) { // a withdrawn result is the one that was delivered
		at = slices.IndexFunc(b.Actions, func(a lineage.Action) bool { return a.Row == s.Row && len(a.Refuted) == 0 })
	}
	if at < 0 {
		return errors.New("the farm returned no evidence for this step")
	}
	s.evidence = b
	s.evidence.Actions = b.Actions[at : at+1]
	if s.Refuted && (!w.guesses() || len(b.Actions[at].Refuted) > 0) {
		return nil // the action of a withdrawn step is read only to tell its project
	}
	if s.recipe, err = w.blobs.Recipe(b.Actions[at].Digest); err != nil {
		return err
	}
	return w.readOrigin(s)
}

// awaitInputs makes a step depend on the steps that made its inputs.
func (w *walker) awaitInputs(s *step) error {
	recipe := s.recipe
	inputs, err := w.blobs.Inputs(recipe.InputRoot)
	if err != nil {
		return err
	}
	seen, workspace := map[*file]bool{}, recipe.Workspace()
	sources := map[lineage.Sum]bool{} // that Bazel may have linked below bazel-out/
	for i := range inputs {
		inputs[i].Path = lineage.Usual(workspace, inputs[i].Path)
		if w.guesses() && !lineage.Generated(inputs[i].Path) {
			sources[inputs[i].SHA256] = true
		}
	}
	wholes, err := w.wholesOf(s, inputs)
	if err != nil {
		return err
	}
	for _, whole := range wholes {
		w.awaitWhole(s, whole, seen)
	}
	for _, in := range inputs {
		if !w.followsDigest(recipe, in) || lineage.Generated(in.Path) && sources[in.SHA256] {
			w.awaitCopier(s, in, seen)
			continue
		}
		name := in.Path
		if w.guesses() {
			name, _ = lineage.SourcePath(recipe.Beside, in.Path)
		}
		if w.guesses() && isRunfile(name) {
			w.awaitCopier(s, in, seen) // the farm tells only one path at which a step made a digest
		}
		f := w.input(s, in.SHA256, name)
		f.generated = f.generated || lineage.Generated(in.Path)
		f.source = f.source || !lineage.Generated(in.Path)
		if w.surveying {
			w.notePlace(f, in.Path)
		}
		s.await(f, seen)
	}
	return nil
}

// await adds f to the step's inputs, unless seen shows that it is one already.
func (s *step) await(f *file, seen map[*file]bool) {
	if seen[f] {
		return
	}
	seen[f], s.inputs = true, append(s.inputs, f)
	if !f.settled {
		s.unsettled, f.readers = s.unsettled+1, append(f.readers, s)
	}
}

// followsDigest reports whether the walk asks which steps made an input's bytes. It does not for a package or a file of
// the commit. Empty files and links are looked up only as wholes.
func (w *walker) followsDigest(of *lineage.Recipe, in lineage.File) bool {
	isPackage := of.Beside && strings.HasPrefix(in.Path, attest.DependenciesDir+"/")
	return !in.Anonymous() && !isPackage && (w.Committed == nil || !w.Committed(in))
}

// manifestHasFile reports whether an encoded manifest lists a file with this digest, or a whole output with this name.
func manifestHasFile(manifest []byte, sum lineage.Sum) bool {
	var m build.Manifest
	if wire.Decode(manifest, &m) != nil {
		return false
	}
	isFile := func(o build.Output) bool {
		path, generated := lineage.GeneratedPath(o.Path)
		return o.Digest == sum || generated && lineage.Output{Path: path, Sum: o.Digest}.Name() == sum
	}
	return slices.ContainsFunc(m.Outputs, isFile) ||
		slices.ContainsFunc(lineage.Wholes(&m), func(w lineage.Whole) bool { return slices.Contains(w.Names(), sum) })
}
