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
	"gavel/internal/protocol/annex"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/sandbox"
)

// rowLogBytes is how much of a row's output is kept.
const rowLogBytes = 1 << 20

// Shift runs the rows of a shift. They begin in their order, and neither the result nor the order of
// the log depends on how many run at once.
type Shift struct {
	Runner sandbox.Runner
	Rows   []*action.Action
	// Ended are rows that need no run, by their numbers. Their outputs lie in OutputDir already.
	Ended map[int]EndedRow
	// Inputs returns the materialised inputs of a row. They stay until release is called. It is called for
	// one row after the other, but for none that has Ended.
	Inputs func(ctx context.Context, row int) (dir string, release func(), err error)
	// OutputDir is an existing directory with nothing else in it.
	OutputDir string
	// Account says whose shift it is. Rows of one account may share a sandbox.
	Account string
	// Log takes what the rows print; nil discards it.
	Log io.Writer
	// AtOnce is how many rows may run at the same time; 0 is 1.
	AtOnce int
	// Limit bounds the time that all rows take together, so it does not depend on AtOnce; 0 is none.
	Limit time.Duration
	// Lost, unless nil, is how long commands have been held up so far by others. That time does not count.
	Lost func() time.Duration
	// LeaveOut lets the shift go on without a row that hits a limit. No row begins once those that have results
	// took half of Limit, so that a machine of half the speed can still run them in time.
	LeaveOut bool
	// Spool, unless empty, takes the blobs of the shift's annex. It has those of the rows that have Ended.
	Spool annex.Spool
}

// EndedRow is the result of a row that ran before its shift, or that is left out.
type EndedRow struct {
	Result *build.Manifest
	Log    action.RowLog
	Run    annex.Run
}

// rowEnd is how a row ended.
type rowEnd struct {
	result *build.Manifest
	log    action.RowLog
	run    annex.Run
	err    error
	last   bool // it ends the shift
	unrun  bool // it is left out because the shift's time was over, and so it is not in the log
}

// Run returns the result of the shift. If a row hits a limit of time or memory and is not left out, that is
// how the shift ends, and it has no outputs: the cause may be this machine.
func (s *Shift) Run(ctx context.Context) (*build.Manifest, error) {
	m, _, err := s.RunAnnexed(ctx)
	return m, err
}

// RunAnnexed is Run that also returns the annex, or nil if there is no Spool.
func (s *Shift) RunAnnexed(ctx context.Context) (*build.Manifest, *annex.Annex, error) {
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
	x := &annex.Annex{Runs: make([]annex.Run, len(s.Rows))}
	m, err := r.join(x)
	if err != nil || s.Spool == "" {
		return m, nil, err
	}
	return m, x, nil
}

// join returns the result of a shift whose rows have ended, and puts their runs into x.
func (r *shiftRun) join(x *annex.Annex) (*build.Manifest, error) {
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
		r.say(text)
		x.Runs[0].Remarks, err = r.remark(text)
		return failed(x, build.StatusMissingOutput), err
	}
	return m, os.WriteFile(filepath.Join(r.OutputDir, action.EndsFile), ends, 0o644)
}

// failed returns the result of a shift that fails as a whole. Its annex lists no files, as the result has no outputs.
func failed(x *annex.Annex, status build.Status) *build.Manifest {
	for i := range x.Runs {
		x.Runs[i].Files = nil
	}
	return &build.Manifest{Status: status}
}

// remark returns a text as the remarks of a run.
func (s *Shift) remark(text []byte) (annex.Stream, error) {
	if s.Spool == "" {
		return annex.Stream{}, nil
	}
	return s.Spool.Put(text)
}

// shiftRun is a shift that runs.
type shiftRun struct {
	*Shift
	over atomic.Bool // a row has ended the shift

	beginning sync.Mutex
	next      int // the row that begins next; guarded by beginning

	mu     sync.Mutex // guards what follows
	ends   []*rowEnd  // nil until a row has ended
	logged int        // rows that are in the log
	// spent is the time of all rows that have run, and useful that of those with a result.
	spent, useful time.Duration
}

// work runs rows until none is left.
func (r *shiftRun) work(ctx context.Context) {
	var unused string // see Shift.row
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
		left := r.left()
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
			e.err = r.row(ctx, i, dir, left, e, &unused)
			release()
			r.spend(e, max(0, e.log.Took-(r.lost()-lost)))
		}
		e.last = e.err != nil || e.result.Status.ResourceLimit() && !r.LeaveOut
		r.end(i, e)
	}
}

// left returns the time limit of the next row. Once it is 0 it stays 0, and no row begins any more.
func (r *shiftRun) left() time.Duration {
	const most = action.RowMillis * time.Millisecond
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.Limit == 0:
		return most
	case r.LeaveOut && 2*r.useful >= r.Limit:
		return 0
	}
	return min(most, max(0, r.Limit-r.spent).Truncate(time.Millisecond))
}

// spend counts the time that a row took.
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

// end notes the end of a row, and logs the rows whose turn has come. A row that ends the shift is the
// last in the log, because clients find it that way.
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
			r.say(next.log.Append(nil, r.logged))
			next.log.Text = nil
		}
		r.logged++
		if next.last {
			r.logged = len(r.ends)
		}
	}
}

// row runs one row with the inputs in dir, for at most the given time, and notes in e what it left. If all
// outputs of a row are inline, its empty directory is left in unused for the next row, because renaming is cheaper than making one.
func (s *Shift) row(ctx context.Context, i int, dir string, most time.Duration, e *rowEnd, unused *string) error {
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
	spec.Limits.TimeMillis = min(spec.Limits.TimeMillis, most.Milliseconds())
	p, err := Perform(ctx, s.Runner, s.Rows[i], spec, s.Spool)
	if err != nil {
		return err
	}
	if len(p.Inline) > 0 && len(p.Inline) == len(spec.Outputs) {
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

// say writes to the log. A log that takes no more does not end the shift.
func (s *Shift) say(text []byte) {
	if s.Log != nil {
		_, _ = s.Log.Write(text)
	}
}
