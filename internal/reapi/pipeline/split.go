package pipeline

import (
	"context"
	"time"

	"gavel/api/action"
	"gavel/internal/assurance"
	"gavel/internal/protocol/assurancepb"
	"gavel/internal/reapi/batch"
	"gavel/raftfsm/build"
)

// split divides the answer of a shift (one build that runs a batch of actions) among its actions. The argument `rows`
// is the number of actions, or 0 for an action that was built alone.
//
// An action is retried alone if it hit a limit, or if its result had fewer checks than required. If a limit ended the
// whole shift, the build's side outputs say which action hit the limit. If no action can be blamed, all are retried in
// smaller shifts.
func split(ctx context.Context, store *blobs, whole Answer, rows int) []outcome {
	if rows == 0 {
		return []outcome{{answer: whole, seen: batch.Estimate{Adds: whole.Took(), Takes: whole.Took()}}}
	}
	out := make([]outcome, rows)
	times, last := whole.rowTimes()
	results, err := action.Split(whole.Manifest, rows, store.reader(ctx))
	var together time.Duration
	for _, took := range times {
		together += took
	}
	atOnce := min(max(1, float64(together)/float64(whole.Took())), action.MaxRowsAtOnce)
	for i := range rows {
		took, ran := times[i]
		is := whole.Assurance
		if whole.Final == nil {
			is = assurancepb.OfRow(whole.Build, i)
		}
		if ran {
			out[i].seen = batch.Estimate{Adds: time.Duration(float64(took) / atOnce), Takes: max(took, time.Millisecond)}
		}
		limit := whole.Manifest.Status
		if err == nil {
			limit = results[i].Status
		}
		const rowLimit = action.RowMillis * time.Millisecond
		switch own := limit == build.StatusOOM || took >= rowLimit/2; { // `own` is true if this row hit the limit itself, rather than the shift as a whole
		case limit.ResourceLimit() && own && (err == nil || i == last):
			out[i].again, out[i].seen = 1, batch.Estimate{Adds: rowLimit, Takes: rowLimit}
			if limit == build.StatusTimeout {
				out[i].outran = took
			}
		case limit.ResourceLimit():
			out[i].again = max(1, rows-1)
		case err != nil, is.Verdict == assurance.NotReproducible && whole.Build.RowChecks == nil: // only whole results were compared
			out[i].again = max(1, rows/4)
		case !ran, is.Meets(assurance.Order{Provisional: whole.Final != nil}) != nil:
			out[i].again = 1
		default:
			out[i].answer = Answer{Assurance: is, Manifest: results[i], Build: whole.Build, Row: i, run: &whole.runs[i]}
		}
	}
	return out
}

// rowTimes returns the run time of each action that ran in a shift (one build that runs a batch of actions), by the
// action's index. The result `last` is the index of the action that ended the shift, or -1.
func (a Answer) rowTimes() (ran map[int]time.Duration, last int) {
	ran, last = map[int]time.Duration{}, -1
	for i := range a.runs {
		if took := min(a.runs[i].TookMillis, build.MaxTimeoutMillis); took > 0 {
			ran[i] = time.Duration(took) * time.Millisecond
		}
		if a.runs[i].EndedShift {
			last = i
		}
	}
	return ran, last
}
