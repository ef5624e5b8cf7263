package worker

import (
	"context"
	"sync/atomic"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// counting is a farm that counts commands.
type counting struct {
	Farm
	commands *atomic.Int32
}

func (c counting) Do(ctx context.Context, kind build.Type, payload wire.Record) (*gavelv1.Receipt, error) {
	c.commands.Add(1)
	return c.Farm.Do(ctx, kind, payload)
}

// The worker uses the parts that the caller replaced.
func TestReplacedPartsAreUsed(t *testing.T) {
	b := newBench(t, nil)
	b.stop()
	var commands, jobs atomic.Int32
	b.replace = func(p *Parts) error {
		inner := p.Executor
		p.Farm = counting{p.Farm, &commands}
		p.Executor = runnerFunc(func(ctx context.Context, j *Job) (*Product, error) {
			jobs.Add(1)
			return inner.Execute(ctx, j)
		})
		return nil
	}
	b.open()
	if err := b.w.executor.serve(t.Context(), b.parsed(b.assignment("l", true))); err != nil {
		t.Fatal(err)
	}
	if jobs.Load() != 1 || b.runner.count() != 1 || commands.Load() == 0 || len(b.commits()) != 1 {
		t.Errorf("%d jobs and %d commands came by", jobs.Load(), commands.Load())
	}
}
