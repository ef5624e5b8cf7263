package walk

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
	var fresh []*step
	for _, f := range level {
		p := f.untried[0]
		if rank(p) == rankPending {
			return fmt.Errorf("the step that made %s %w", f.path, ErrPending)
		}
		s := w.steps[keyOf(p)]
		if s == nil {
			s = &step{Producer: p}
			w.steps[keyOf(p)], fresh = s, append(fresh, s)
		} else if len(s.offers) == 0 { // a Survey knew only its name
			s.Producer = p
		}
		f.untried, f.tried, s.offers = f.untried[1:], append(f.tried, s), append(s.offers, f)
	}
	if len(w.steps) > lineage.MaxSteps {
		return fmt.Errorf("the file depends on more than %d steps, which is too many for a proof", lineage.MaxSteps)
	}
	if err := w.fetchEvidence(ctx, fresh); err != nil {
		return err
	}
	for _, f := range level {
		if s := f.tried[len(f.tried)-1]; s.unsettled == 0 {
			f.settle(s)
		}
	}
	return nil
}

// fetchEvidence fetches the evidence of the steps from the farm, and reads their inputs.
func (w *walker) fetchEvidence(ctx context.Context, steps []*step) error {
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
		if err := ctx.Err(); err != nil { // a level may have thousands of steps, each with a million inputs
			return err
		}
		if err := w.readStep(s, builds[s.Build]); err != nil {
			return fmt.Errorf("reading the step that made %s, in build %s: %w", cmp.Or(s.Path, "a result"), shortid.Of(s.Build), err)
		}
	}
	return nil
}

// readStep fills in s and its inputs from the evidence of its build. The inputs of a refuted step are not read, because
// they do not matter.
func (w *walker) readStep(s *step, b lineage.Build) error {
	at := slices.IndexFunc(b.Actions, func(a lineage.Action) bool { return a.Row == s.Row && s.Refuted && manifestHasFile(a.Refuted, s.File) })
	if at < 0 && (!s.Refuted || s.Assurance.Withdrawn) { // a withdrawn result is the one that was delivered
		at = slices.IndexFunc(b.Actions, func(a lineage.Action) bool { return a.Row == s.Row && len(a.Refuted) == 0 })
	}
	if at < 0 {
		return errors.New("the farm returned no evidence for this step")
	}
	s.evidence = b
	s.evidence.Actions = b.Actions[at : at+1]
	if s.Refuted {
		return nil
	}
	recipe, err := w.blobs.Recipe(b.Actions[at].Digest)
	if err != nil {
		return err
	}
	inputs, err := w.blobs.Inputs(recipe.InputRoot)
	if err != nil {
		return err
	}
	s.recipe = recipe
	seen, workspace := map[lineage.Sum]bool{}, recipe.Workspace()
	for i := range inputs {
		inputs[i].Path = lineage.Usual(workspace, inputs[i].Path)
	}
	if w.Outdated != nil && recipe.TakesWholes(s.Row) && w.Outdated(recipe, inputs) {
		s.await(w.file(recipe.InputRoot.SHA256, "the inputs"), seen) // no step has made that, so it is a stray
	}
	wholes, err := w.wholesOf(s, inputs)
	if err != nil {
		return err
	}
	for _, whole := range wholes {
		w.awaitWhole(s, whole, seen)
	}
	for _, in := range inputs {
		if !w.followsDigest(recipe, in) {
			w.awaitCopier(s, in, seen)
			continue
		}
		f := w.file(in.SHA256, in.Path)
		w.noteHead(f, recipe, in)
		f.generated = f.generated || lineage.Generated(in.Path)
		f.source = f.source || !lineage.Generated(in.Path)
		if w.surveying {
			w.notePlace(f, in.Path)
		}
		s.await(f, seen)
	}
	return nil
}

// noteHead lets a walk without a commit prefer the steps that had the same commit as the last step. Otherwise a job of
// another project that has made the same output would stand in for the job that really ran.
func (w *walker) noteHead(f *file, of *lineage.Recipe, in lineage.File) {
	name, _ := lineage.SourcePath(of.Beside, in.Path)
	if name != ".git/HEAD" || w.Committed != nil || w.surveying {
		return
	}
	w.head = cmp.Or(w.head, in.SHA256)
	f.otherHead = in.SHA256 != w.head
}

// await adds f to the step's inputs, unless seen shows that it is one already.
func (s *step) await(f *file, seen map[lineage.Sum]bool) {
	if seen[f.sum] {
		return
	}
	seen[f.sum], s.inputs = true, append(s.inputs, f)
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
