package engine

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"gavel/api/action"
	"gavel/internal/protocol/sideoutputs"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/sandbox"
)

// rowLogBytes is how much printed text is kept for each action (row) in a build of many short actions.
const rowLogBytes = 1 << 20

// Shift runs a shift: one build that contains many short actions, called rows. The rows start in order. Neither the
// result nor the order of the log depends on how many run at once.
type Shift struct {
	Runner sandbox.Runner
	Rows   []*action.Action
	// Ended holds the results of the build's actions that need not run, by their index in Rows. Their outputs are already
	// in OutputDir.
	Ended map[int]EndedRow
	// Inputs returns a directory with the inputs of the action Rows[row]. The directory stays valid until `release` is
	// called. Inputs is called for one action after the other, except for those in Ended.
	Inputs func(ctx context.Context, row int) (dir string, release func(), err error)
	// OutputDir is an existing directory for the outputs of all actions. At the start it must contain only the outputs of
	// the actions that Shift.Ended lists.
	OutputDir string
	// Account identifies the shift's requester. Rows of one account may share a sandbox.
	Account string
	// Log receives the text that the build's actions print. If it is nil, the text is discarded.
	Log io.Writer
	// AtOnce is how many of the build's actions may run at the same time. 0 means 1.
	AtOnce int
	// Limit is the most that the run times of all actions may add up to. Because it limits the sum, it does not matter how
	// many actions run at once. 0 means no limit.
	Limit time.Duration
	// Lost, unless nil, returns how long other load has delayed the commands so far. That time does not count towards
	// Limit.
	Lost func() time.Duration
	// LeaveOut lets the build continue without an action that hits a limit. It also makes the build start no more actions
	// once those with results have used half of Shift.Limit. A validator of half the speed can then still repeat them in
	// time.
	LeaveOut bool
	// Spool, unless empty, is the directory for the outputs that workers do not compare, such as printed text and reports.
	// It must already contain these outputs for the actions that Shift.Ended lists.
	Spool sideoutputs.Spool
}

// EndedRow is the result of an action (row) that need not run in a build of many short actions. Either the action has
// run earlier, or it is left out.
type EndedRow struct {
	Result *build.Manifest
	Log    action.RowLog
	Run    sideoutputs.Run
}

// rowEnd says how one action (row) ended in a build of many short actions.
type rowEnd struct {
	result *build.Manifest
	log    action.RowLog
	run    sideoutputs.Run
	err    error
	last   bool // it ends the shift
	unrun  bool // it is left out because the shift's time was over, and so it is not in the log
}

// Run runs the build's actions, and returns their combined result. If an action hits a time or memory limit, the whole
// build ends with that status and has no outputs, unless s.LeaveOut is set. Such a failure may be caused by this
// machine, and not by the action.
func (s *Shift) Run(ctx context.Context) (*build.Manifest, error) {
	m, _, err := s.RunAnnexed(ctx)
	return m, err
}

// RunAnnexed is like Run, but also returns the side outputs (the annex). They are nil if there is no Spool.
func (s *Shift) RunAnnexed(ctx context.Context) (*build.Manifest, *sideoutputs.Annex, error) {
	r := &shiftRun{Shift: s, ends: make([]*rowEnd, len(s.Rows))}
	if err := os.MkdirAll(filepath.Dir(filepath.Join(s.OutputDir, action.RowOutputs(0))), 0o755); err != nil {
		return nil, nil, err
	}
	var others sync.WaitGroup
	for range min(s.AtOnce, len(s.Rows)) - 1 {
		others.Go(func() { r.work(ctx) })
	}
	r.work(ctx)
	others.Wait()
	x := &sideoutputs.Annex{Runs: make([]sideoutputs.Run, len(s.Rows))}
	m, err := r.join(x)
	if err != nil || s.Spool == "" {
		return m, nil, err
	}
	return m, x, nil
}

// join combines the results of the build's actions (rows) into one result. It stores in x the outputs that workers do
// not compare, such as printed text and reports. The actions must have ended.
func (r *shiftRun) join(x *sideoutputs.Annex) (*build.Manifest, error) {
	results := make([]*build.Manifest, len(r.Rows))
	for i, e := range r.ends { // all have ended, up to the first that ends the shift
		if e.err != nil {
			return nil, fmt.Errorf("action %d of the shift: %w", i, e.err)
		}
		x.Runs[i] = e.run
		if e.last {
			x.Runs[i].EndedShift = true
			return failed(x, e.result.Status), nil
		}
		results[i] = e.result
	}
	m, ends, err := action.Joined(results)
	if err == nil && r.Spool != "" && len(wire.Encode(x)) > build.MaxManifestBytes/2 { // encryption adds to it
		err = errors.New("the tests have too many reports for one shift")
	}
	if err != nil { // every machine finds the same
		text := []byte("gavel: " + err.Error() + "\n")
		r.writeLog(text)
		x.Runs[0].Remarks, err = r.remark(text)
		return failed(x, build.StatusMissingOutput), err
	}
	return m, os.WriteFile(filepath.Join(r.OutputDir, action.EndsFile), ends, 0o644)
}

// failed returns the result of a shift that fails as a whole. A shift is one build that contains many short actions.
// Such a result has no outputs, so failed also removes all files from x, the list of outputs that workers do not
// compare.
func failed(x *sideoutputs.Annex, status build.Status) *build.Manifest {
	for i := range x.Runs {
		x.Runs[i].Files = nil
	}
	return &build.Manifest{Status: status}
}

// remark stores text in the Spool, as gavel's remarks about a run. It does nothing if there is no Spool.
func (s *Shift) remark(text []byte) (sideoutputs.Stream, error) {
	if s.Spool == "" {
		return sideoutputs.Stream{}, nil
	}
	return s.Spool.Put(text)
}

// shiftRun is the state of a Shift while it runs.
type shiftRun struct {
	*Shift
	over atomic.Bool // a row has ended the shift

	beginning sync.Mutex
	next      int // the row that begins next; guarded by beginning

	mu     sync.Mutex // guards what follows
	ends   []*rowEnd  // nil until a row has ended
	logged int        // rows that are in the log
	// spent is the total run time of the build's actions so far. The field `useful` counts only the actions that produced a
	// result.
	spent, useful time.Duration
}

// work runs the build's actions (rows) one after another, until none is left or one has ended the whole build.
func (r *shiftRun) work(ctx context.Context) {
	var unused string // see Shift.runRow
	for {
		r.beginning.Lock()
		i := r.next
		if i == len(r.Rows) || r.over.Load() {
			r.beginning.Unlock()
			return
		}
		r.next++
		if e, ok := r.Ended[i]; ok {
			r.beginning.Unlock()
			r.end(i, &rowEnd{result: e.Result, log: e.Log, run: e.Run})
			continue
		}
		left := r.nextRowLimit()
		if left == 0 {
			r.beginning.Unlock()
			log := action.RowLog{Text: []byte("gavel: the time of the shift was over before this action began\n")}
			e := &rowEnd{result: &build.Manifest{Status: build.StatusTimeout}, log: log, last: !r.LeaveOut, unrun: r.LeaveOut}
			if e.last {
				e.run.Remarks, e.err = r.remark(log.Text)
			}
			r.end(i, e)
			continue
		}
		dir, release, err := r.Inputs(ctx, i)
		r.beginning.Unlock()
		e := &rowEnd{err: err}
		if err == nil {
			lost := r.lost()
			e.err = r.runRow(ctx, i, dir, left, e, &unused)
			release()
			r.spend(e, max(0, e.log.Took-(r.lost()-lost)))
		}
		e.last = e.err != nil || e.result.Status.ResourceLimit() && !r.LeaveOut
		r.end(i, e)
	}
}

// nextRowLimit returns the time limit for the build's next action (row). It returns 0 when the build's time is used up.
// It then keeps returning 0, and no more actions start.
func (r *shiftRun) nextRowLimit() time.Duration {
	const maximum = action.RowMillis * time.Millisecond
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.Limit == 0:
		return maximum
	case r.LeaveOut && 2*r.useful >= r.Limit:
		return 0
	}
	return min(maximum, max(0, r.Limit-r.spent).Truncate(time.Millisecond))
}

// spend adds the run time of one action to the build's totals, r.spent and r.useful. The latter counts only actions
// that ended without an error and without hitting a limit.
func (r *shiftRun) spend(e *rowEnd, took time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.spent += took
	if e.err == nil && !e.result.Status.ResourceLimit() {
		r.useful += took
	}
}

func (s *Shift) lost() time.Duration {
	if s.Lost == nil {
		return 0
	}
	return s.Lost()
}

// end records that action i has ended, and logs the text of finished actions in the order of Shift.Rows. If an action
// ends the whole build, nothing is logged after it, because clients take the last action in the log as the cause.
func (r *shiftRun) end(i int, e *rowEnd) {
	if e.last {
		r.over.Store(true)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ends[i] = e
	for r.logged < len(r.ends) && r.ends[r.logged] != nil {
		next := r.ends[r.logged]
		if next.err == nil && !next.unrun {
			r.writeLog(next.log.Append(nil, r.logged))
			next.log.Text = nil
		}
		r.logged++
		if next.last {
			r.logged = len(r.ends)
		}
	}
}

// runRow runs action number i of this build, with the inputs in dir, and stores its result in e. The argument `maximum`
// limits the run time.
//
// If all outputs are returned in memory, the action's output directory stays empty, and runRow puts its path into
// *unused. The next action reuses that directory, because renaming a directory is cheaper than creating one.
func (s *Shift) runRow(ctx context.Context, i int, dir string, maximum time.Duration, e *rowEnd, unused *string) error {
	out := filepath.Join(s.OutputDir, action.RowOutputs(i))
	if *unused == "" || os.Rename(*unused, out) != nil {
		if err := os.Mkdir(out, 0o755); err != nil {
			return err
		}
	}
	*unused = ""
	var printed bytes.Buffer
	spec := Spec(s.Rows[i], dir, out)
	spec.Account, spec.Log, spec.Limits.LogBytes = s.Account, &printed, rowLogBytes
	spec.Limits.TimeMillis = min(spec.Limits.TimeMillis, maximum.Milliseconds())
	p, err := Perform(ctx, s.Runner, s.Rows[i], spec, s.Spool)
	if err != nil {
		return err
	}
	if n := len(p.Inline); n > 0 && n == len(spec.Outputs) && n == len(p.Manifest.Outputs) { // a directory would be one more entry
		*unused = out
	}
	if p.Manifest.Status.ResourceLimit() {
		if err := ClearDir(out); err != nil { // no manifest names what it left
			return err
		}
	}
	e.result, e.run, e.log = p.Manifest, p.Run, action.RowLog{Took: p.Took, Text: append(printed.Bytes(), p.Remarks()...)}
	return nil
}

// writeLog writes text to s.Log, if that is set. A write error does not end the build.
func (s *Shift) writeLog(text []byte) {
	if s.Log != nil {
		_, _ = s.Log.Write(text)
	}
}
