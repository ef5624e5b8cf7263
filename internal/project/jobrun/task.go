package jobrun

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"time"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/project/jobfile"
	"gavel/internal/project/placeoutputs"
	"gavel/internal/proof/lineage"
	"gavel/internal/release/recipe"
	"gavel/raftfsm/build"
)

// The states of a task. All except Waiting and Started are final, and appear in the report.
const (
	Waiting    = ""
	Started    = "started"
	Passed     = "ok"
	Failed     = "failed"
	Unverified = "unverified"
	Broken     = "error" // it was refused, or its end is unknown
	Skipped    = "skipped"
)

// Task is one job within one run.
type Task struct {
	*jobfile.Job
	Order  *client.Order
	Recipe *recipe.Job          // nil unless the run is a release, or rehearses one
	Proved bool                 // the run is a release
	Warn   bool                 // a result that is not verified counts as a success
	Clock  bool                 // only the table [release] asks for variation
	Awaits []*Task              // the tasks that must pass before it starts
	Target *placeoutputs.Target // nil in a release

	// The scheduler owns these fields.
	State string
	alone bool // no other task ran beside it

	// These fields belong to the task's goroutine while it runs.
	Farm       *client.Farm // its account ordered the build
	Report     *client.Report
	Build      *gavelv1.Build // names the action; nil if the farm did not answer
	Err        error
	Unproved   error // why proofs are missing
	ExitStatus int
	Took       time.Duration
	Result     placeoutputs.Result // what it has downloaded, relative to its Dir
	note       *Note               // names its newest build; nil until it has one

	Unwritten []client.Unwritten // set when the results are placed
}

// Outcome returns the final state that follows from the task's error and exit status.
func (t *Task) Outcome() string {
	switch {
	case t.OverTotal():
		return Skipped
	case t.Err != nil:
		return Broken
	case t.ExitStatus == client.ExitUnverified:
		return Unverified
	case t.ExitStatus != client.ExitDone:
		return Failed
	}
	return Passed
}

// NextOrder returns a task's build order, with the outputs of the tasks that it needs added as inputs.
func (t *Task) NextOrder() (*client.Order, error) {
	if t.Recipe != nil {
		return t.finishedOrder()
	}
	order := *t.Order
	order.Listed = t.Target.NoteUpload
	for _, need := range t.Awaits {
		for _, m := range need.Result.Outputs {
			if seen, ok := t.Sees(need.Job, m.Path); ok {
				m.Path = seen
				order.Made = append(order.Made, m)
			}
		}
	}
	return &order, nil
}

// finishedOrder returns the complete build order for one job of a release. Its inputs include the outputs of the jobs
// that this job depends on, so these jobs must already have passed.
func (t *Task) finishedOrder() (*client.Order, error) {
	results := recipe.Results{}
	for _, need := range t.Awaits {
		results[need.Job] = need.Result.Outputs
	}
	a, err := t.Recipe.Action(results)
	if err != nil {
		return nil, err
	}
	order := *t.Order
	order.Action, order.Upload = a.Action, a.Upload
	return &order, nil
}

// Limited reports whether gavel run gives a job less than a release does.
func (t *Task) Limited() bool { return t.Limits() != nil }

// Declared returns the paths of a task's results.
func (t *Task) Declared() placeoutputs.Declared {
	return placeoutputs.Declared{Outputs: t.Outputs(), Reports: t.Reports()}
}

// Download fetches the reports of a task, and its outputs if it has succeeded.
func (t *Task) Download(ctx context.Context, dir string) error {
	result, err := t.Declared().Fetch(ctx, t.Farm, t.Report, t.ExitStatus == client.ExitDone, dir)
	t.Result = result
	if t.Target != nil {
		t.Target.FetchInputs(ctx, t.Farm, t.Report)
	}
	return err
}

// OverTotal reports whether a task has not run because of the run's limit on credits. That includes a task that needs
// such a task.
func (t *Task) OverTotal() bool {
	return errors.Is(t.Err, client.ErrOverTotal) || t.State == Skipped && slices.ContainsFunc(t.Awaits, (*Task).OverTotal)
}

// Cost returns what all tries of a task have cost, in micro-credits. It is nil if that is not known, as before the end
// of a batch pool's epoch, or after an interrupt.
func (t *Task) Cost() *int64 {
	switch r := t.Report; {
	case r != nil && r.Lane != build.LaneHouse.String():
		return r.Overview.Cost
	case r != nil, t.State == Skipped, t.ExitStatus == client.ExitUsage:
		return new(int64)
	}
	return nil
}

// Cached reports whether the task's result came from the cache.
func (t *Task) Cached() bool { return t.Report != nil && t.Report.Reused }

// Warning returns the text that qualifies a task's success, because its reports show no test that ran.
// It is "" for other tasks.
func (t *Task) Warning() string {
	if t.State != Passed || t.Report == nil {
		return ""
	}
	return t.Report.TestWarning
}

// Builds returns the build of t, and then the builds whose outputs it got, also indirectly.
func (t *Task) Builds() (ids []build.ID, _ error) {
	seen := map[*Task]bool{}
	for queue := []*Task{t}; len(queue) > 0; queue = queue[1:] {
		next := queue[0]
		if seen[next] || next != t && len(next.Result.Outputs) == 0 {
			continue
		}
		seen[next] = true
		queue = append(queue, next.Awaits...)
		id, err := hex.DecodeString(next.Report.Build)
		if err != nil || len(id) != len(build.ID{}) {
			return nil, fmt.Errorf("the build of %s has the invalid id %q", next.Name, next.Report.Build)
		}
		if !slices.Contains(ids, build.ID(id)) { // equal jobs in two directories may share a cached build
			ids = append(ids, build.ID(id))
		}
	}
	return ids, nil
}

// Step returns the build of a task that has passed.
func (t *Task) Step() (s lineage.Step) {
	id, _ := hex.DecodeString(t.Report.Build) // the client has written it
	copy(s.Build[:], id)
	s.Row = lineage.Alone
	return s
}
