package gather

import (
	"context"
	"fmt"
	"slices"

	"gavel/internal/base/shortid"
	"gavel/internal/proof/lineage"
	"gavel/raftfsm/build"
)

// Known returns a proof with exactly these builds, each of one action. It is for a caller who knows which builds led to
// a file, so it searches for no other. The proof's field File is unset, and it has the workers' provenances.
func Known(ctx context.Context, farm lineage.Farm, builds []build.ID) (*lineage.Proof, error) {
	var steps []lineage.Producer
	for _, id := range builds {
		steps = append(steps, lineage.Producer{Step: lineage.Step{Build: id, Row: lineage.Alone}})
	}
	p, err := farm.Evidence(ctx, steps)
	if err != nil {
		return nil, err
	}
	for _, id := range builds {
		if !slices.ContainsFunc(p.Builds, func(b lineage.Build) bool { return b.ID == id && len(b.Actions) > 0 }) {
			return nil, fmt.Errorf("the farm returned no evidence for build %s", shortid.Of(id))
		}
	}
	p.Trim()
	return p, nil
}
