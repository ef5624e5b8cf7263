package worker

import (
	"context"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// earlyFarm takes results before the verdict.
type earlyFarm struct {
	*fakeFarm
	taken int
}

func (f *earlyFarm) DeliverEarly(ctx context.Context, _ *gavelv1.DeliverEarlyRequest) (bool, error) {
	if ctx.Err() == nil {
		f.taken++
	}
	return true, ctx.Err()
}

// The farm's news that it has the commitment overtook the receipt, and the builder delivered nothing early.
func TestEarlyResultOutlastsItsAssignment(t *testing.T) {
	for cause, want := range map[error]int{errNotAsked: 1, context.Canceled: 0} {
		b := newBench(t, nil)
		ctx, end := context.WithCancelCause(t.Context())
		b.farm.answer = func(kind build.Type, _ wire.Record) error {
			if kind == build.TypeCommit {
				end(cause)
			}
			return ctx.Err()
		}
		farm, shop, m := &earlyFarm{fakeFarm: b.farm}, *b.w.workshop, b.assignment("build", true)
		shop.cluster, m.Early = farm, true
		if err := shop.serve(ctx, b.parsed(m)); err == nil || farm.taken != want {
			t.Errorf("after %q: %d early results, want %d: %v", cause, farm.taken, want, err)
		}
	}
}
