package fakefarm

import (
	"context"
	"slices"
	"sync"

	gavelv1 "gavel/api/gavel/v1"
)

// runTimes implements pipeline.RunTimes.
type runTimes struct {
	mu       sync.Mutex
	reported []*gavelv1.RunTime
}

func (r *runTimes) Recall(context.Context) ([]*gavelv1.RunTime, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.reported), nil
}

func (r *runTimes) Report(_ context.Context, times []*gavelv1.RunTime) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.reported = append(r.reported, times...)
	return nil
}
