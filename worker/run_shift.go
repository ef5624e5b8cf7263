package worker

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"runtime"
	"time"

	"gavel/api/action"
	"gavel/cas"
	"gavel/raftfsm/build"
	"gavel/worker/engine"
)

// rowsAhead is for a build that contains many short actions (rows). It is how many of the actions get their inputs
// prepared before their turn.
const rowsAhead = 3

// rowsAtOnce returns how many actions run at the same time in a build of many short actions. That is the number of
// processors for each of the worker's slots. If a slot has several processors, one more action is added, to use the
// time that the others spend waiting for their sandboxes. The result is at least 1 and at most action.MaxRowsAtOnce.
func rowsAtOnce(slots int) int {
	processors := runtime.GOMAXPROCS(0) / slots
	if processors < 2 {
		return 1
	}
	return min(processors+1, action.MaxRowsAtOnce)
}

// shift executes a job that is a shift: one build that contains many short actions.
func (s *sandboxRunner) shift(ctx context.Context, j *Job, a *action.Action, runner *sizedRunner, small contents) (*Product, error) {
	rows, err := a.ReadRows(func(d cas.Digest) ([]byte, error) { return s.blobs.Read(ctx, d) })
	if errors.Is(err, action.ErrMalformed) {
		err = fmt.Errorf("%w: %w", errUnfit, err)
	}
	if err != nil {
		return nil, err
	}
	if err := engine.ClearDir(j.Outputs()); err != nil {
		return nil, err
	}
	spool, err := j.emptySpool(a)
	if err != nil {
		return nil, err
	}
	var given answeredRows
	if j.answered != nil {
		if given, err = j.answered(rows, j.Dir); err != nil {
			return nil, err
		}
	}
	ended := j.rows.rowsToSkip(len(rows), given.ended)
	var toRun []*action.Action
	for i, r := range rows {
		if _, has := ended[i]; !has {
			toRun = append(toRun, r)
		}
	}
	if len(toRun) > 1 {
		_ = s.blobs.Prefetch(ctx, a.InputRoot) // each row fetches what is still missing, and reports the error
	}
	var memory int64
	for _, r := range toRun {
		needs, err := s.memoryOf(ctx, j, r)
		if err != nil {
			return nil, err
		}
		memory = max(memory, needs)
	}
	leave, err := s.memory.takeFor(ctx, j.idle, memory)
	if err != nil {
		return nil, err
	}
	defer leave()
	atOnce := min(s.rowsAtOnce, max(1, len(toRun)))
	if j.beside {
		atOnce = 1
	}
	more, leaveMore := s.memory.takeFree(memory, atOnce-1, s.otherBuilds)
	defer leaveMore()
	ctx, cancel := context.WithCancel(ctx)
	ahead := s.materialiseAhead(ctx, toRun, j.profile)
	defer func() {
		cancel()
		for l := range ahead { // release the inputs that were not used
			l.release()
		}
	}()
	p := &Product{Action: a, Started: time.Now(), shift: &shiftRows{actions: rows}, small: &small}
	s.log.Info("shift begins", "build", full(j.Build), "lease", short(j.Lease), "actions", len(rows), "answered", len(given.ended), "runs", len(toRun))
	j.Begin(ctx)
	lost := s.neighbours.total()
	heldUp := s.neighbours.total
	if j.idle != nil {
		var stop func() bool
		heldUp, stop = s.neighbours.withWait(heldUp, j.idle.low)
		defer stop()
	}
	runner.heldUp = heldUp
	work := engine.Shift{
		Runner: s.runner, Rows: rows, Ended: ended, OutputDir: j.Outputs(), Account: j.Account, Log: j.Log, AtOnce: 1 + more,
		Limit: time.Duration(a.TimeoutMillis) * time.Millisecond, Lost: heldUp, LeaveOut: j.rows.mayLeaveOut, Spool: spool,
		Inputs: func(ctx context.Context, _ int) (string, func(), error) {
			j.idle.pause()
			select {
			case l, ok := <-ahead: // rows arrive in order
				if !ok {
					return "", nil, context.Cause(ctx)
				}
				return l.dir, l.release, l.err
			case <-ctx.Done():
				return "", nil, ctx.Err()
			}
		},
	}
	p.Manifest, p.Annex, err = work.RunAnnexed(ctx)
	p.Finished, p.Lost = time.Now(), s.neighbours.total()-lost
	if err != nil {
		return nil, err
	}
	s.log.Info("shift ended", "build", full(j.Build), "lease", short(j.Lease), "status", p.Manifest.Status, "run_us", p.Finished.Sub(p.Started).Microseconds())
	given.widen(p, len(rows))
	p.shift.times = runner.ofRows(j, len(rows), given.times)
	p.ran = p.shift.times.sum()
	maps.Copy(small, given.small)
	return p, nil
}

// rowInputs is the input directory of one action (row) in a build of many short actions, or the error from preparing
// it.
type rowInputs struct {
	dir     string
	release func()
	err     error
}

// materialiseAhead writes the input trees of the actions in `rows` to disk, in the background and in order. It sends
// each directory on the returned channel, and stays a few actions ahead of the receiver.
func (s *sandboxRunner) materialiseAhead(ctx context.Context, rows []*action.Action, p build.Profile) <-chan rowInputs {
	out := make(chan rowInputs, rowsAhead)
	go func() {
		defer close(out)
		for _, r := range rows {
			dir, release, err := s.blobs.Tree(ctx, r.InputRoot, r.InputEpoch(), p)
			if err != nil {
				release, err = func() {}, fmt.Errorf("fetching the input tree: %w", err)
			}
			select {
			case out <- rowInputs{dir, release, err}:
			case <-ctx.Done():
				release()
				return
			}
		}
	}()
	return out
}

// rowSelection tells a job which actions (rows) to run in a build of many short actions.
type rowSelection struct {
	plan        build.RowPlan
	mayLeaveOut bool
	first       []engine.EndedRow // in a recheck: this worker's first result of each row; if nil, all rows run again
	firstTimes  rowTimes          // the run times of those first results
}

// rowsToSkip returns the actions (rows) that need not run in a build of many short actions, with their results.
//
// It returns the actions in the argument `given`, and those that o.plan leaves out. If the worker repeats the build
// because results differed, it also returns the actions whose first result is reused. Those have no output files,
// because the farm never asks for the outputs of a repeated build.
func (o *rowSelection) rowsToSkip(rows int, given map[int]engine.EndedRow) map[int]engine.EndedRow {
	out := map[int]engine.EndedRow{}
	maps.Copy(out, given)
	for i := range rows {
		if status, ok := o.plan.LeftOut(i); ok {
			out[i] = engine.EndedRow{Result: &build.Manifest{Status: status}}
		} else if o.plan.Keeps(i) && len(o.first) == rows {
			out[i] = o.first[i]
		}
	}
	return out
}

// shiftRows holds the actions of a finished shift, and their run times. A shift is one build that contains many short
// actions, called rows.
type shiftRows struct {
	actions []*action.Action
	times   rowTimes
}

// split divides the result of a build that contains many short actions into one result for each action. rows is the
// number of actions.
func (p localResult) split(rows int) ([]*build.Manifest, error) {
	return action.Split(p.manifest, rows, func(d cas.Digest) ([]byte, error) { return p.read(resultBlob{action.EndsFile, d}) })
}

// addRowsAndAnnex completes o, the data that the worker reveals after its commitment. It adds the summary of the
// outputs that workers do not compare (the annex).
//
// For a build of many short actions (rows), it also adds a digest of each action's result, and returns the actions that
// this worker chose to leave out. If such a build ended without results for its actions, there are no digests and
// nothing is left out.
func addRowsAndAnnex(l assignment, j *Job, p *Product, o *build.Opening) (leftOut build.RowPlan, err error) {
	var results []*build.Manifest
	if p.shift != nil && j.Rules.Has(build.RuleRowsCompared) && p.Manifest.Status == build.StatusExited && p.Manifest.ExitCode == 0 {
		if results, err = p.localResult(j).split(len(p.shift.actions)); err != nil {
			return "", fmt.Errorf("reading the shift's row results: %w", err)
		}
		o.Rows = action.RowDigests(p.shift.actions, results)
		if j.rows.mayLeaveOut {
			leftOut = build.LeavingOut(results)
		}
	}
	o.Annex, err = closeAnnex(l, j, p, results)
	return leftOut, err
}

// firstRows reads this worker's earlier result for a build of many short actions (rows). The worker reuses parts of
// that result when it must repeat the build after a disagreement. For each action, firstRows returns the result, the
// outputs that workers do not compare, and the run time. It returns nil if the stored result cannot be read.
func (k *keptResults) firstRows(assignment build.ID, rows int) (out []engine.EndedRow, _ rowTimes) {
	p, err := k.readResult(assignment)
	var results []*build.Manifest
	if err == nil {
		results, err = p.split(rows)
	}
	if err != nil {
		k.log.Warn("a recheck runs all rows of its shift", "lease", short(assignment), "why", err)
	}
	for i, m := range results {
		out = append(out, engine.EndedRow{Result: m})
		if p.annex != nil && i < len(p.annex.Runs) {
			out[i].Run = p.annex.Runs[i]
		}
	}
	return out, p.times
}
