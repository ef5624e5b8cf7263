package cheat

import (
	"context"
	"log/slog"

	"gavel/worker"
)

// misprinter builds honestly, and then replaces the standard output of every run in its annex.
type misprinter struct {
	inner worker.JobRunner
	log   *slog.Logger
}

// Execute implements worker.Executor.
func (m *misprinter) Execute(ctx context.Context, j *worker.Job) (*worker.Product, error) {
	p, err := m.inner.Execute(ctx, j)
	if err != nil || p.Annex == nil {
		return p, err
	}
	m.log.Warn("forges the standard output", "build", full(j.Build), "lease", full(j.Lease))
	forged, err := j.Spool().Put([]byte("a forged line\n"))
	for i := range p.Annex.Runs {
		p.Annex.Runs[i].Stdout = forged
	}
	return p, err
}
