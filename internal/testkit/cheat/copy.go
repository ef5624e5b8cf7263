package cheat

import (
	"context"
	"crypto/sha256"
	"log/slog"
	"slices"

	"gavel/api/action"
	"gavel/internal/base/caches"
	"gavel/raftfsm/build"
	"gavel/worker"
	"gavel/worker/engine"
)

// copier commits, as a validator, to what it expects the others to have: its own earlier
// result of the same action, or else a guess. As a builder it is honest. It cannot copy a
// real result, because no digest is visible before every seat has committed.
type copier struct {
	inner worker.JobRunner
	blobs engine.Reader
	log   *slog.Logger
	known caches.LRU[build.ID, *build.Manifest] // by action
}

// copierKnows is how many results a copier remembers.
const copierKnows = 256

// Execute implements worker.Executor.
func (c *copier) Execute(ctx context.Context, j *worker.Job) (*worker.Product, error) {
	name := j.Action.Sum()
	if !j.Builder {
		m, _ := c.known.Get(name)
		c.log.Warn("commits to a copy", "build", full(j.Build), "lease", full(j.Lease), "guessed", m == nil)
		return pretend(ctx, c.blobs, j, func(a *action.Action) *build.Manifest {
			if m != nil {
				return m
			}
			return guess(a)
		})
	}
	p, err := c.inner.Execute(ctx, j)
	if err == nil {
		c.known.Add(name, p.Manifest)
	}
	return p, err
}

// guess invents a plausible result, in which every declared output is a file.
func guess(a *action.Action) *build.Manifest {
	m := &build.Manifest{Status: build.StatusExited}
	paths := slices.Clone(a.Outputs)
	slices.Sort(paths)
	for _, p := range slices.Compact(paths) {
		if build.CleanPath(p) {
			m.Outputs = append(m.Outputs, build.Output{Path: p, Type: build.OutputFile, Digest: sha256.Sum256([]byte(p)), Size: uint64(len(p))})
		}
	}
	return m
}
