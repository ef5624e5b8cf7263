package worker

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/base/format"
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
		p.Executor = executorFunc(func(ctx context.Context, j *Job) (*Product, error) {
			jobs.Add(1)
			return inner.Execute(ctx, j)
		})
		return nil
	}
	b.open()
	if err := b.w.workshop.serve(t.Context(), b.parsed(b.assignment("l", true))); err != nil {
		t.Fatal(err)
	}
	if jobs.Load() != 1 || b.runner.count() != 1 || commands.Load() == 0 || len(b.commits()) != 1 {
		t.Errorf("%d jobs and %d commands came by", jobs.Load(), commands.Load())
	}
}

// Run must refuse a configuration that asks for dishonest behaviour.
func TestRunRefusesWhatItDoesNotObey(t *testing.T) {
	c := newBench(t, nil).config
	c.Endpoints, c.Misbehave = []string{"127.0.0.1:1"}, MisbehaveLazy
	if err := Run(t.Context(), c); err == nil || !strings.Contains(err.Error(), `"misbehave" is set`) {
		t.Errorf("got %v", err)
	}
}

// Run refuses a directory of a newer data format before it makes anything there.
func TestRunRefusesANewerDataFormat(t *testing.T) {
	c := newBench(t, nil).config
	c.Endpoints, c.Dir = []string{"127.0.0.1:1"}, t.TempDir()
	if err := os.WriteFile(filepath.Join(c.Dir, format.Name), fmt.Appendln(nil, format.Current+1), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := Run(t.Context(), c); !errors.Is(err, format.ErrRefused) {
		t.Errorf("got %v", err)
	}
	if entries, err := os.ReadDir(c.Dir); err != nil || len(entries) != 1 {
		t.Errorf("the directory has %v (%v)", entries, err)
	}
}
