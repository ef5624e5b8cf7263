package jobrun

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"gavel/api"
	"gavel/api/client"
	"gavel/raftfsm/build"
)

// Run is the state of one invocation of gavel run or gavel release.
type Run struct {
	ID    string // of the run as an invocation
	Tasks []*Task
	Began time.Time // set by Schedule

	notes *runNotes // nil unless KeepNotes was called
}

// Driver builds the tasks that Schedule starts, and shows the progress.
type Driver interface {
	// Build submits the task with this index in Run.Tasks, and waits for its result. It sets the task's Err and
	// ExitStatus. Each call has a goroutine of its own.
	Build(ctx context.Context, t *Task, index int)
	// Running gets the names of the running tasks. Schedule calls stop when one of them has ended.
	Running(ctx context.Context, names []string) (stop func())
	// Ended gets each task once, when it has its final state.
	Ended(t *Task)
}

// Schedule runs all tasks whose needs succeed, at most limit at a time. A failure stops only the tasks that need the
// failed one. If the account lacks the funds for a task beside others, Schedule lowers the limit and tries it again.
func (r *Run) Schedule(ctx context.Context, limit int, d Driver) {
	r.Began = time.Now()
	ended := make(chan *Task)
	for {
		r.skip(ctx, d)
		var names []string
		for _, t := range r.Tasks {
			if t.State == Started {
				names = append(names, t.Name)
			}
		}
		for i, t := range r.Tasks {
			if len(names) < limit && t.ready() {
				t.State = Started
				t.alone = limit == 1
				names = append(names, t.Name)
				go func() {
					d.Build(ctx, t, i)
					ended <- t
				}()
			}
		}
		if len(names) == 0 {
			return
		}
		stop := d.Running(ctx, names)
		t := <-ended
		stop()
		if refused, ok := errors.AsType[*api.RefusedError](t.Err); ok && refused.Code == build.CodeFunds && !t.alone {
			t.State = Waiting
			limit = max(1, min(limit, len(names))-1) // the others' escrows return when they end
			continue
		}
		t.State = t.Outcome()
		d.Ended(t)
	}
}

// ready reports whether a task waits, and all tasks that it needs have passed.
func (t *Task) ready() bool {
	return t.State == Waiting && !slices.ContainsFunc(t.Awaits, func(n *Task) bool { return n.State != Passed })
}

// skip marks as skipped each waiting task that cannot start, because the run was interrupted or a task that it needs
// did not succeed.
func (r *Run) skip(ctx context.Context, d Driver) {
	for again := true; again; {
		again = false
		for _, t := range r.Tasks {
			at := slices.IndexFunc(t.Awaits, func(n *Task) bool { return n.State != Waiting && n.State != Started && n.State != Passed })
			switch {
			case t.State != Waiting:
				continue
			case ctx.Err() != nil:
				t.Err, t.ExitStatus = errors.New("interrupted"), client.ExitInterrupted
			case at >= 0:
				t.Err = fmt.Errorf("it needs %s", t.Awaits[at].Name)
			default:
				continue
			}
			t.State, again = Skipped, true
			d.Ended(t)
		}
	}
}

// dependents returns the tasks that need t, directly or through others.
func (r *Run) dependents(t *Task) []*Task {
	all := []*Task{t}
	for i := 0; i < len(all); i++ {
		for _, other := range r.Tasks {
			if slices.Contains(other.Awaits, all[i]) && !slices.Contains(all, other) {
				all = append(all, other)
			}
		}
	}
	return all[1:]
}

// Interrupted reports whether an interrupt has stopped or skipped any task.
func (r *Run) Interrupted() bool {
	return slices.ContainsFunc(r.Tasks, func(t *Task) bool { return t.ExitStatus == client.ExitInterrupted })
}
