package pipeline_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/reapi/pipeline"
)

// A front end submits few actions to a small pool, so the farm's queue alone once told an autoscaler nothing.
func TestWaitingActionsAreReported(t *testing.T) {
	onFarm(t, func(s *settings, _ *pipeline.Order) { s.Slots = 2 }, func(r *rig) {
		var slots, reports atomic.Int64
		r.config.Demand = func(_ context.Context, d *gavelv1.DemandReport) error {
			for _, n := range d.Slots {
				slots.Store(int64(n))
			}
			reports.Add(1)
			return nil
		}
		r.restart()
		calls := r.beginAll(jobs("a", 20, long))
		calls[19].cancel(pipeline.ErrCancelled)
		time.Sleep(5 * pipeline.InfoFor)
		submitted := r.farm.Builds()
		if want := int64(19-len(submitted)) * int64(1+submitted[0].Terms.Validators); slots.Load() != want || want == 0 {
			r.Errorf("%d slots are reported, want %d", slots.Load(), want)
		}
		r.right(calls[:19]...)
		before := reports.Load()
		time.Sleep(later)
		if reports.Load() != before {
			r.Error("an idle front end goes on reporting")
		}
	})
}
