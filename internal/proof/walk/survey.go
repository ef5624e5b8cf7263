package walk

import (
	"context"

	"gavel/internal/proof/lineage"
)

// Flaw is a step that was refuted or withdrawn, or else one that fails --strict.
type Flaw struct {
	lineage.Producer
	Input string // the path at which a step read its file
}

// Finding is a step that rests on a flaw.
type Finding struct {
	lineage.Step
	Recipe *lineage.Recipe
	Flaw   *Flaw
}

// Survey follows some results of the caller down to their sources, however old the steps are. It returns the steps
// that have a flaw below them. Each file that a step made is a key of made, with the flaw at or below that step, or nil.
func Survey(ctx context.Context, farm lineage.Farm, steps []lineage.Step, files []lineage.Sum) (found []Finding, made map[lineage.Sum]*Flaw, _ error) {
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
	for _, s := range tops {
		if f := w.worst(s.inputs); f != nil {
			recipe, err := w.blobs.Recipe(s.evidence.Actions[0].Digest)
			if err != nil {
				return nil, nil, err
			}
			found = append(found, Finding{s.Step, recipe, flawOf(f)})
		}
	}
	made = map[lineage.Sum]*Flaw{}
	for _, sum := range files {
		if f := w.files[sum]; w.edge(f) {
			made[sum] = flawOf(w.flaw(f))
		}
	}
	return found, made, nil
}

func flawOf(f *file) *Flaw {
	if f == nil {
		return nil
	}
	return &Flaw{f.maker.Producer, f.path}
}
