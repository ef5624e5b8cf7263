package remote

import (
	"context"
	"errors"
	"slices"

	"gavel/internal/proof/lineage"
	"gavel/internal/proof/walk"
	"gavel/raftfsm/build"
)

// Today returns a check.Today: it gathers the steps that led to a file of one build, as the farm knows them now.
func Today(farm lineage.Farm, id build.ID) func(context.Context, lineage.Sum) (*lineage.Proof, string, error) {
	return func(ctx context.Context, file lineage.Sum) (*lineage.Proof, string, error) {
		p, _, err := walk.File(ctx, &ofBuild{farm, id, file}, file, walk.Options{})
		if errors.Is(err, walk.ErrUnknown) || errors.Is(err, walk.ErrForeign) || errors.Is(err, errEarlier) {
			return nil, "the farm gives this key no steps: " + err.Error(), nil
		}
		return p, "", err
	}
}

// ofBuild hides the other builds that made a file, because they had other inputs.
type ofBuild struct {
	lineage.Farm
	id   build.ID
	file lineage.Sum
}

func (f *ofBuild) Producers(ctx context.Context, files []lineage.Sum) ([]lineage.Producer, error) {
	all, err := f.Farm.Producers(ctx, files)
	if slices.ContainsFunc(all, func(p lineage.Producer) bool { return p.File == f.file && p.Build == f.id }) {
		all = slices.DeleteFunc(all, func(p lineage.Producer) bool { return p.File == f.file && p.Build != f.id })
	}
	return all, err
}
