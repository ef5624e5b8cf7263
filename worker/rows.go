package worker

import (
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
	first       []*build.Manifest // in a recheck: this worker's first result of each row; nil runs them again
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
			out[i] = engine.EndedRow{Result: o.first[i]}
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

// rowsOf returns the row digests for the opening of a product, and the rows that the job's worker has left out by
// itself. A shift that ended without results of its rows has neither.
func rowsOf(j *Job, p *Product) (digests []build.ID, leftOut build.RowPlan, err error) {
	if p.shift == nil || !j.Rules.Has(build.RuleRowsCompared) || p.Manifest.Status != build.StatusExited || p.Manifest.ExitCode != 0 {
		return nil, "", nil
	}
	results, err := splitIn(j.Outputs(), p.Manifest, len(p.shift.actions))
	if err != nil {
		return nil, "", err
	}
	if j.rows.mayLeaveOut {
		leftOut = build.LeavingOut(results)
	}
	return action.RowDigests(p.shift.actions, results), leftOut, nil
}

// firstRows returns the result of each row that is kept for an assignment, or nil if they cannot be read.
func (k *kept) firstRows(assignment build.ID, rows int) []*build.Manifest {
	m, dir, err := k.open(assignment)
	var results []*build.Manifest
	if err == nil {
		results, err = splitIn(dir, m, rows)
	}
	if err != nil {
		k.log.Warn("a recheck runs all rows of its shift", "lease", short(assignment), "why", err)
	}
	return results
}
