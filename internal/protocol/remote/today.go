package remote

import (
	"context"
	"errors"

	"gavel/internal/proof/lineage"
	"gavel/internal/proof/walk"
	"gavel/raftfsm/build"
)

// Today returns a function for use as check.Today. Given a file of the build with this id, the function asks the farm
// which steps led to that file, and returns the farm's current record of them.
func Today(farm lineage.Farm, id build.ID) func(context.Context, lineage.Sum) (*lineage.Proof, string, error) {
	return func(ctx context.Context, file lineage.Sum) (*lineage.Proof, string, error) {
		p, _, err := walk.File(ctx, farm, file, walk.Options{Build: id})
		if errors.Is(err, walk.ErrUnknown) || errors.Is(err, walk.ErrForeign) || errors.Is(err, errEarlier) {
			return nil, "the farm gives this key no steps: " + err.Error(), nil
		}
		return p, "", err
	}
}
