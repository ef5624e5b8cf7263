package cheat

import (
	"context"
	"log/slog"

	"gavel/raftfsm/build"
	"gavel/worker"
	"gavel/worker/engine"
)

// notSalted stands for the salted digest of a worker that has no bytes to hash.
var notSalted = build.ID{1}

// parrot commits, as a validator, to the right digest as if it had been told it. It learns the digest by building,
// and then makes no use of the bytes. As a builder it is honest.
type parrot struct {
	inner worker.JobRunner
	log   *slog.Logger
}

// Execute implements worker.Executor.
func (c *parrot) Execute(ctx context.Context, j *worker.Job) (*worker.Product, error) {
	p, err := c.inner.Execute(ctx, j)
	if err != nil || j.Builder {
		return p, err
	}
	c.log.Warn("commits to a digest without its bytes", "build", full(j.Build), "lease", full(j.Lease))
	p.Salted = notSalted
	return p, engine.ClearDir(j.Outputs())
}
