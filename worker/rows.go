package worker

import (
	"fmt"
	"maps"

	"gavel/api/action"
	"gavel/cas"
	"gavel/raftfsm/build"
	"gavel/worker/engine"
)

// rowSelection tells a job which rows of a shift to run.
type rowSelection struct {
	plan        build.RowPlan
	mayLeaveOut bool
	first       []engine.EndedRow // in a recheck: this worker's first result of each row; if nil, all rows run again
	firstTimes  rowTimes          // the run times of those first results
}

// rowsToSkip returns the rows of a shift that need not run. These are the rows in `given`, the rows that
// the plan leaves out, and the rows for which a recheck reuses this worker's first result. Rows of the last
// kind have no output files, because a recheck's outputs are never requested.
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

// shiftRows are the actions of a shift that was run, and their run times.
type shiftRows struct {
	actions []*action.Action
	times   rowTimes
}

// split returns the result of each row of a shift.
func (p parcel) split(rows int) ([]*build.Manifest, error) {
	return action.Split(p.manifest, rows, func(d cas.Digest) ([]byte, error) { return p.read(parcelBlob{action.EndsFile, d}) })
}

// describe adds a product's row digests and annex to its opening. It returns the rows that this worker chose to
// leave out. A shift that ended without row results has no digests and leaves nothing out.
func describe(l assignment, j *Job, p *Product, o *build.Opening) (leftOut build.RowPlan, err error) {
	var results []*build.Manifest
	if p.shift != nil && j.Rules.Has(build.RuleRowsCompared) && p.Manifest.Status == build.StatusExited && p.Manifest.ExitCode == 0 {
		if results, err = p.parcel(j).split(len(p.shift.actions)); err != nil {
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

// firstRows reads the stored result of an earlier assignment of a shift, for reuse in a recheck. For each row
// it returns the result, the annex.Run and the run time. It returns nil if the stored result cannot be read.
func (k *keptResults) firstRows(assignment build.ID, rows int) (out []engine.EndedRow, _ rowTimes) {
	p, err := k.readParcel(assignment)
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
