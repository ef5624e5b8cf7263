package gather

import (
	"context"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"gavel/internal/assurance"
	"gavel/internal/base/shortid"
	"gavel/internal/proof/lineage"
	"gavel/internal/proof/stepdemands"
	"gavel/raftfsm/build"
)

// Checker verifies the evidence of steps. It is check.Steps, with the options for the caller's farm.
type Checker func(*lineage.Proof) (map[lineage.Step]lineage.Checked, error)

// Step is a step whose evidence has passed its check.
type Step struct {
	lineage.Step
	lineage.Checked
	Action lineage.Sum
	Recipe *lineage.Recipe

	// Only Survey.Follow sets the fields Below and Overtaken.
	Below *Flaw // the worst flaw among the steps below this one, or nil
	// Overtaken is true if this result is unconfirmed, and the farm has a confirmed run of the same action that produced
	// different files.
	Overtaken bool
	inputs    []*file
}

// Inputs yields the digest of each file that the step read.
func (s *Step) Inputs() iter.Seq[lineage.Sum] {
	return func(yield func(lineage.Sum) bool) {
		for _, f := range s.inputs {
			if !f.isWhole() && !yield(f.sum) {
				return
			}
		}
	}
}

// RefutedBelow yields each refuted or withdrawn step that this step depends on.
func (s *Step) RefutedBelow() iter.Seq[*Flaw] {
	return func(yield func(*Flaw) bool) {
		seen := map[*file]bool{}
		for queue := slices.Clone(s.inputs); len(queue) > 0; queue = queue[1:] {
			f := queue[0]
			if seen[f] || f.flaw == nil {
				continue
			}
			seen[f] = true
			if f.maker.Refuted && !yield(flawOf(f)) {
				return
			}
			queue = append(queue, f.maker.inputs...)
		}
	}
}

// Flaw is a problematic step among a step's dependencies: one that was refuted or withdrawn or, if there is no such
// step, one that fails --strict.
type Flaw struct {
	lineage.Producer
	Input string // the path at which a step read its file
}

// Survey gathers and checks the evidence of many steps, which need not lead to one file. It fetches and checks each step once.
type Survey struct {
	w       *walker
	check   Checker
	checked map[lineage.Step]*Step
}

// NewSurvey returns an empty Survey. A step counts as flawed if it is confirmed by fewer than `validators` parties
// besides the first. runfiles may be nil.
func NewSurvey(farm lineage.Farm, check Checker, validators int, runfiles stepdemands.Runfiles) *Survey {
	w := newWalker(farm, Options{})
	w.validators = validators
	w.surveying = true
	w.runfiles = runfiles
	return &Survey{w: w, check: check, checked: map[lineage.Step]*Step{}}
}

// Step returns a step whose evidence has passed its check, or nil.
func (v *Survey) Step(s lineage.Step) *Step { return v.checked[s] }

// Blobs returns the actions, commands and directories of the survey's steps.
func (v *Survey) Blobs() lineage.Blobs { return v.w.blobs }

// Add fetches and checks the evidence of the given steps, but not of the steps that made their inputs.
func (v *Survey) Add(ctx context.Context, steps []lineage.Step) error {
	var fresh []*step
	for _, s := range steps {
		if key := (stepKey{Step: s}); v.w.steps[key] == nil {
			v.w.steps[key] = &step{Producer: lineage.Producer{Step: s}}
			fresh = append(fresh, v.w.steps[key])
		}
	}
	if err := v.w.follow(ctx, fresh); err != nil {
		return err
	}
	return v.checkEvidence(fresh)
}

// Follow adds the given steps, and traces their inputs by digest back to the sources, regardless of the age of the
// earlier steps. If a given step is unconfirmed, Follow returns the other steps that made the same files. Call Follow
// once, before Add.
func (v *Survey) Follow(ctx context.Context, steps []lineage.Step) (twins []*Step, _ error) {
	if err := v.Add(ctx, steps); err != nil {
		return nil, err
	}
	w := v.w
	unconfirmed := map[*Step][]*file{}
	for _, s := range steps {
		if top := v.checked[s]; unconfirmed[top] == nil {
			unconfirmed[top] = w.unconfirmedFiles(top)
		}
	}
	level, err := w.queryProducers(ctx)
	if err == nil {
		err = w.descend(ctx, level)
	}
	if err == nil {
		err = v.checkEvidence(slices.Collect(maps.Values(w.steps)))
	}
	if err != nil {
		return nil, err
	}
	for _, s := range steps {
		top := v.checked[s]
		top.Below = flawOf(w.worstFlaw(top.inputs))
		for _, f := range unconfirmed[top] {
			switch {
			case f.maker == nil:
			case f.maker.Refuted:
				top.Overtaken = true
			case f.maker.Step != s:
				twins = append(twins, v.checked[f.maker.Step])
			}
		}
	}
	return twins, nil
}

// Below yields each step that Follow found among the dependencies of the given steps. No step is yielded twice.
func (v *Survey) Below(steps []*Step) iter.Seq[*Step] {
	return func(yield func(*Step) bool) {
		var queue []*file
		for _, s := range steps {
			queue = append(queue, s.inputs...)
		}
		seen := map[*step]bool{}
		for ; len(queue) > 0; queue = queue[1:] {
			f := queue[0]
			if !v.w.includesMaker(f) || f.maker.Refuted || seen[f.maker] {
				continue
			}
			seen[f.maker] = true
			if !yield(v.checked[f.maker.Step]) {
				return
			}
			queue = append(queue, f.maker.inputs...)
		}
	}
}

// unconfirmedFiles returns the non-empty output files of a step if the step is still unconfirmed, so that another run
// could confirm or refute it.
func (w *walker) unconfirmedFiles(s *Step) (files []*file) {
	if s.Assurance.Verdict == assurance.NotReproducible || s.Assurance.Meets(assurance.Confirmed().Counting(w.validators)) == nil {
		return nil
	}
	for _, o := range s.Result.Outputs {
		if o.Type == build.OutputFile && o.Size > 0 {
			files = append(files, w.file(o.Digest, o.Path))
		}
	}
	return files
}

// Unexplained returns the sorted paths of the generated inputs that Follow encountered and that no step of the account
// made. It omits copies of sources, and files that Bazel is known to write or link itself. Runfiles are reported by
// their directory, because a runfile's path does not show whether it is a source or a local command's output.
func (v *Survey) Unexplained() (paths []string) {
	for _, f := range v.w.files {
		if f.settled && !v.w.includesMaker(f) && !f.source {
			paths = slices.AppendSeq(paths, maps.Keys(f.places))
		}
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}

// notePlace records a path at which a step reads the file, if a command may have put the file there. The same bytes may
// come from Bazel at one path and from a local command at another, so each path counts.
func (w *walker) notePlace(f *file, path string) {
	program, _, isRunfile := strings.Cut(path, ".runfiles/")
	var exempt *stepdemands.Exemption
	if isRunfile && w.runfiles != nil {
		exempt = w.runfiles(path, f.sum)
	}
	switch {
	case exempt == stepdemands.Source: // Bazel's links to it, such as the program of an sh_test, are explained too
		f.source = true
		return
	case exempt != nil:
		return
	case isRunfile && lineage.Generated(path) && !lineage.WrittenByBazel(path):
		path = program + ".runfiles"
	case !needsCommand(path):
		return
	}
	if f.places == nil {
		f.places = map[string]bool{}
	}
	f.places[path] = true
}

// needsCommand reports whether an input's path shows that a command must have made the input.
func needsCommand(path string) bool {
	linked := strings.Contains(path, ".runfiles/") || strings.Contains(path, "/_virtual_includes/")
	return lineage.Generated(path) && !linked && !strings.Contains(path, "/testlogs/") && !lineage.WrittenByBazel(path)
}

// checkEvidence verifies the evidence of each step, and replaces the assurance that the farm reported with the verified
// one. It skips refuted steps, because the farm's claim of a refutation needs no evidence.
func (v *Survey) checkEvidence(steps []*step) error {
	steps = slices.DeleteFunc(steps, func(s *step) bool { return s.Refuted })
	fresh := slices.DeleteFunc(slices.Clone(steps), func(s *step) bool { return v.checked[s.Step] != nil })
	if len(fresh) > 0 {
		if err := v.checkFresh(fresh); err != nil {
			return err
		}
	}
	for _, s := range steps {
		s.Assurance = v.checked[s.Step].Assurance
		s.Refuted = s.Assurance.Withdrawn
	}
	return nil
}

func (v *Survey) checkFresh(steps []*step) error {
	p := v.w.proof
	p.Builds = buildsOf(steps)
	p.Blobs = v.w.unchecked
	shown, err := v.check(&p)
	if err != nil {
		return fmt.Errorf("the farm's evidence does not hold: %w", err)
	}
	v.w.unchecked = nil
	for _, s := range steps {
		checked, ok := shown[s.Step]
		if !ok {
			return fmt.Errorf("the farm's evidence lacks the result of build %s", shortid.Of(s.Build))
		}
		v.checked[s.Step] = &Step{Step: s.Step, Checked: checked, Action: s.evidence.Actions[0].Digest, Recipe: s.recipe, inputs: s.inputs}
	}
	return nil
}

func flawOf(f *file) *Flaw {
	if f == nil {
		return nil
	}
	return &Flaw{f.maker.Producer, f.path}
}
