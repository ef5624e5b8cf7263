package walk

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"gavel/internal/assurance"
	"gavel/internal/proof/lineage"
)

// Flaw is a step that was refuted or withdrawn, or else one that fails --strict.
type Flaw struct {
	lineage.Producer
	Input string // the path at which a step read its file; empty if the flaw is the finding's own step
}

// Finding is a step that is a flaw, or rests on one.
type Finding struct {
	lineage.Step
	Recipe *lineage.Recipe
	Flaw   *Flaw
}

// Checker is check.Steps for the caller's farm.
type Checker func(*lineage.Proof) (map[lineage.Step]assurance.Assurance, error)

// Result is a step that Inspect was asked about.
type Result struct {
	lineage.Producer // without a file
	Action           lineage.Sum
	Recipe           *lineage.Recipe
	Below            *Flaw // the worst flaw among the steps below it, or nil
}

// Survey is Inspect, and returns only the steps that are not confirmed or have a flaw below them.
func Survey(ctx context.Context, farm lineage.Farm, check Checker, steps []lineage.Step, files []lineage.Sum) (found []Finding, made map[lineage.Sum]*Flaw, _ error) {
	all, made, err := Inspect(ctx, farm, check, steps, files)
	for _, r := range all {
		if err == nil && r.Assurance.Meets(assurance.Confirmed()) != nil {
			found = append(found, Finding{r.Step, r.Recipe, &Flaw{Producer: r.Producer}})
		}
		if r.Below != nil {
			found = append(found, Finding{r.Step, r.Recipe, r.Below})
		}
	}
	return found, made, err
}

// Inspect follows some results of the caller down to their sources, however old the steps are. Each file that a step
// made is a key of made, with the flaw at or below that step, or nil. If the evidence fails its check, Inspect returns
// the error with what the farm says about the steps below.
func Inspect(ctx context.Context, farm lineage.Farm, check Checker, steps []lineage.Step, files []lineage.Sum) (all []Result, made map[lineage.Sum]*Flaw, _ error) {
	w := newWalker(farm, Options{})
	var tops []*step
	for _, s := range steps {
		if key := (stepKey{Step: s}); w.steps[key] == nil {
			w.steps[key] = &step{Producer: lineage.Producer{Step: s}}
			tops = append(tops, w.steps[key])
		}
	}
	if err := w.fetch(ctx, tops); err != nil {
		return nil, nil, err
	}
	for _, sum := range files {
		w.file(sum, "a result")
	}
	level, err := w.ask(ctx)
	if err == nil {
		err = w.descend(ctx, level)
	}
	if err != nil {
		return nil, nil, err
	}
	unchecked := w.believeOnly(check)
	for _, s := range tops {
		action := s.evidence.Actions[0].Digest
		recipe, err := w.blobs.Recipe(action)
		if err != nil {
			return nil, nil, err
		}
		all = append(all, Result{s.Producer, action, recipe, flawOf(w.worst(s.inputs))})
	}
	made = map[lineage.Sum]*Flaw{}
	for _, sum := range files {
		if f := w.files[sum]; w.edge(f) {
			made[sum] = flawOf(w.flaw(f))
		}
	}
	return all, made, unchecked
}

// believeOnly replaces the farm's word about each step with what its evidence shows. That a step was refuted needs no
// evidence.
func (w *walker) believeOnly(check Checker) error {
	p := w.proof
	steps := slices.DeleteFunc(slices.Collect(maps.Values(w.steps)), func(s *step) bool { return s.Refuted })
	if len(steps) == 0 {
		return nil
	}
	p.Builds, p.Blobs = buildsOf(steps), slices.Collect(maps.Values(w.blobs))
	checked, err := check(&p)
	if err != nil {
		return fmt.Errorf("the farm's evidence does not hold: %w", err)
	}
	for _, s := range steps {
		s.Assurance = checked[s.Step]
		s.Refuted = s.Assurance.Withdrawn
	}
	return nil
}

func flawOf(f *file) *Flaw {
	if f == nil {
		return nil
	}
	return &Flaw{f.maker.Producer, f.path}
}
