package fakefarm

import (
	"context"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/assurance"
	"gavel/internal/reapi/dedup"
	"gavel/internal/reapi/pipeline"
	"gavel/raftfsm/build"
)

// arbiter implements pipeline.Claims with the table of a real leader. All pipelines are of one account.
type arbiter struct{ *Farm }

func (r arbiter) Ask(ctx context.Context, a pipeline.Action, o assurance.Order, c *gavelv1.Claim) (*repb.ActionResult, *gavelv1.ClaimState, error) {
	known, err := cache(r).Lookup(ctx, a, o)
	if err != nil {
		if states, failed := r.Renew(ctx, []*gavelv1.Claim{c}); failed == nil {
			return nil, states[0], err
		}
	}
	return known, nil, err
}

func (r arbiter) Renew(_ context.Context, all []*gavelv1.Claim) ([]*gavelv1.ClaimState, error) {
	if r.settings().Away {
		return nil, api.ErrNoCluster
	}
	if err := dedup.Check(all); err != nil {
		return nil, err
	}
	return r.claims.Load().State(dedup.Asker{}, all, r, time.Now()), nil
}

func (r arbiter) Private(name string) bool { return name == pool && r.settings().Price == 0 }

func (r arbiter) Awarded(id, _ build.ID) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	b := r.find(id)
	return b != nil && b.View.AwardedMillis > 0 && !b.settled()
}

// Elect gives the farm a new leader, which knows no claims.
func (f *Farm) Elect() { f.claims.Store(new(dedup.Table)) }
