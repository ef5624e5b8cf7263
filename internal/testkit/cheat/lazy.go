package cheat

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"gavel/api/action"
	"gavel/raftfsm/build"
	"gavel/worker"
	"gavel/worker/engine"
)

// idler commits, as a validator, to a result without outputs, and builds
// nothing. As a builder it is honest.
type idler struct {
	inner worker.JobRunner
	blobs engine.Reader
	log   *slog.Logger
}

// Execute implements worker.Executor.
func (i *idler) Execute(ctx context.Context, j *worker.Job) (*worker.Product, error) {
	if j.Builder {
		return i.inner.Execute(ctx, j)
	}
	i.log.Warn("commits without building", "build", full(j.Build), "lease", full(j.Lease))
	return pretend(ctx, i.blobs, j, func(*action.Action) *build.Manifest { return &build.Manifest{Status: build.StatusExited} })
}

// pretend makes a product without running anything. To the farm it looks like the work of a
// very fast machine.
func pretend(ctx context.Context, from engine.Reader, j *worker.Job, result func(*action.Action) *build.Manifest) (*worker.Product, error) {
	a, err := engine.FetchAction(ctx, from, j.Action)
	if err != nil {
		return nil, err
	}
	if err := engine.ClearDir(j.Outputs()); err != nil {
		return nil, err
	}
	p := &worker.Product{Action: a, Started: time.Now(), Salted: notSalted}
	heard := j.Begin(ctx)
	p.Manifest, p.Finished = result(a), time.Now()
	if err := p.Manifest.Validate(); err != nil {
		return nil, fmt.Errorf("pretending: %w", err)
	}
	return p, heard()
}
