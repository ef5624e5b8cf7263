package worker

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"

	"gavel/api/action"
	"gavel/cas"
	"gavel/raftfsm/build"
	"gavel/worker/engine"
)

// rowOrders say what a job does with the rows of a shift.
type rowOrders struct {
	plan        build.RowPlan
	mayLeaveOut bool
	first       []engine.EndedRow // in a recheck: this worker's first result of each row; nil runs them again
	firstTimes  rowTimes          // how long those ran
}

// ended returns the rows of a shift that need no run: the given ones, those that are left out, and those of which a
// recheck keeps the first result. The outputs of the last are not there, because nobody asks a recheck for them.
func (o *rowOrders) ended(rows int, given map[int]engine.EndedRow) map[int]engine.EndedRow {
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

// shiftRows are the actions of a shift that was run.
type shiftRows struct{ actions []*action.Action }

// splitIn returns the result of each row of a shift whose outputs lie in dir.
func splitIn(dir string, m *build.Manifest, rows int) ([]*build.Manifest, error) {
	return action.Split(m, rows, func(d cas.Digest) ([]byte, error) {
		ends, err := os.ReadFile(filepath.Join(dir, action.EndsFile))
		if err == nil && cas.Of(ends) != d {
			err = cas.NotFound(d)
		}
		return ends, err
	})
}

// describe adds the row digests and the annex of a product to its opening. It returns the rows that the job's worker
// has left out by itself. A shift that ended without results of its rows has no digests and leaves nothing out.
func describe(l assignment, j *Job, p *Product, o *build.Opening) (leftOut build.RowPlan, err error) {
	var results []*build.Manifest
	if p.shift != nil && j.Rules.Has(build.RuleRowsCompared) && p.Manifest.Status == build.StatusExited && p.Manifest.ExitCode == 0 {
		if results, err = splitIn(j.Outputs(), p.Manifest, len(p.shift.actions)); err != nil {
			return "", fmt.Errorf("reading the rows of the shift's result: %w", err)
		}
		if o.Rows = action.RowDigests(p.shift.actions, results); j.rows.mayLeaveOut {
			leftOut = build.LeavingOut(results)
		}
	}
	o.Annex, err = closeAnnex(l, j, p, results)
	return leftOut, err
}

// firstRows returns the result and the run of each row that is kept for an assignment, or nil if they cannot be read.
func (k *kept) firstRows(assignment build.ID, rows int) (out []engine.EndedRow) {
	p, err := k.parcel(assignment)
	var results []*build.Manifest
	if err == nil {
		results, err = splitIn(p.outputs(), p.manifest, rows)
	}
	if err != nil {
		k.log.Warn("a recheck runs all rows of its shift", "lease", short(assignment), "why", err)
	}
	for i, m := range results {
		if out = append(out, engine.EndedRow{Result: m}); p.annex != nil && i < len(p.annex.Runs) {
			out[i].Run = p.annex.Runs[i]
		}
	}
	return out
}
