package client

import (
	"context"
	"errors"
	"fmt"
	"sort"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/display/words"
	"gavel/internal/protocol/buildsize"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// A spot pool holds escrow and stake for a build's whole time limit. If the buyer's credits or the sellers' stakes are too
// small for that, the build gets a shorter limit instead of a refusal, as long as the command can still end within it.

// fit holds the limits of a build that its user has not set. The zero value has none.
type fit struct {
	declaredMillis int64           // the longest time to declare
	budget         *escrow.Credits // the highest budget
}

// limitBudget returns the lower of the user's budget and that of x. Either may be nil.
func (x fit) limitBudget(users *escrow.Credits) *escrow.Credits {
	if x.budget == nil || users != nil && *users < *x.budget {
		return users
	}
	return x.budget
}

// fitter makes the terms of one build smaller.
type fitter struct {
	pool   *build.Pool
	derive func(fit) (*build.Terms, error)
	fit    fit // of the terms so far
}

// with returns a copy of t with the size and the amounts that a fit gives, or nil if the build is too long for that fit.
func (x *fitter) with(t *build.Terms, tighter fit) *build.Terms {
	derived, err := x.derive(tighter)
	if err != nil {
		return nil
	}
	fitted := *t
	fitted.Size = derived.Size
	fitted.Reserve = derived.Reserve
	fitted.Value = derived.Value
	fitted.Budget = derived.Budget
	return &fitted
}

// toCredits lowers the escrow of t to the given credits, and reports whether it did.
func (x *fitter) toCredits(t *build.Terms, credits escrow.Credits) bool {
	budget := credits - t.Priority
	if !buildsize.LimitFollowsPrice(x.pool) || budget >= t.Budget || budget < t.RiskBudget() {
		return false
	}
	tighter := fit{x.fit.declaredMillis, &budget}
	fitted := x.with(t, tighter)
	if fitted == nil {
		return false
	}
	*t = *fitted
	x.fit = tighter
	return true
}

// toStakes shortens the time that t declares until enough sellers have the build's stake, and reports whether it did. It
// tries steps of a quarter, and asks the farm about some of them.
func (x *fitter) toStakes(ctx context.Context, farm gavelv1.FarmClient, t *build.Terms) bool {
	if !buildsize.LimitFollowsPrice(x.pool) {
		return false
	}
	var steps []*build.Terms
	for millis := t.Size.Millis * 3 / 4; millis > 0; millis = millis * 3 / 4 {
		shorter := x.with(t, fit{millis, x.fit.budget})
		if shorter == nil || shorter.Size.Millis > millis {
			break
		}
		steps = append(steps, shorter)
	}
	first := sort.Search(len(steps), func(i int) bool {
		answer, err := prospect(ctx, farm, steps[i])
		return err == nil && answer.Obstacle == nil
	})
	if first == len(steps) {
		return false
	}
	*t = *steps[first]
	x.fit.declaredMillis = t.Size.Millis
	return true
}

// prospect asks for the pool of the terms, and for what would keep their build from beginning.
func prospect(ctx context.Context, farm gavelv1.FarmClient, t *build.Terms) (*gavelv1.PoolsResponse, error) {
	return farm.Pools(ctx, &gavelv1.PoolsRequest{Name: t.Pool, ReadsRules: uint32(build.NewestRules), Terms: wire.Encode(t)})
}

// fittingStakes wraps send, which must submit the terms t. If too few sellers can serve the build, the result fits t to
// their stakes and sends it again.
func (f *Farm) fittingStakes(ctx context.Context, x *fitter, t *build.Terms, send func() (*gavelv1.Receipt, error)) func() (*gavelv1.Receipt, error) {
	return func() (*gavelv1.Receipt, error) {
		receipt, err := send()
		refused, ok := errors.AsType[*api.RefusedError](err)
		limit := x.pool.LimitMillis(t)
		if !ok || refused.Code != build.CodeTooFew || !x.toStakes(ctx, f.Farm(), t) {
			return receipt, err
		}
		if x.pool.LimitMillis(t) < limit {
			f.Tell("the sellers of pool %s have too little stake for a run of %s, so %s", t.Pool, words.LastingMillis(limit), x.limitText(t))
		}
		return send()
	}
}

// limitText names the time limit of fitted terms, for the end of a sentence.
func (x *fitter) limitText(t *build.Terms) string {
	return fmt.Sprintf("this build gets a time limit of %s", words.LastingMillis(x.pool.LimitMillis(t)))
}
