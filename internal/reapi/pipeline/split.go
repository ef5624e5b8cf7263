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
// whole shift, the build's side outputs say which action hit the limit. Without side outputs, the last action in the
// log is blamed. If no action can be blamed, all are retried in smaller shifts.
func split(ctx context.Context, store *blobs, whole Answer, rows int) []outcome {
	if rows == 0 {
		return []outcome{{answer: whole, seen: batch.Estimate{Adds: whole.Took(), Takes: whole.Took()}}}
	}
	out := make([]outcome, rows)
	printed, last := whole.rowLogs()
	results, err := action.Split(whole.Manifest, rows, store.reader(ctx))
	var together time.Duration
	for _, log := range printed {
		together += log.Took
	}
	atOnce := min(max(1, float64(together)/float64(whole.Took())), action.MaxRowsAtOnce)
	for i := range rows {
		log, logged := printed[i]
		is := whole.Assurance
		if whole.Final == nil {
			is = assurancepb.OfRow(whole.Build, i)
		}
		if logged {
			out[i].seen = batch.Estimate{Adds: time.Duration(float64(log.Took) / atOnce), Takes: max(log.Took, time.Millisecond)}
		}
		limit := whole.Manifest.Status
		if err == nil {
			limit = results[i].Status
		}
		const rowLimit = action.RowMillis * time.Millisecond
		switch own := limit == build.StatusOOM || log.Took >= rowLimit/2; { // `own` is true if this row hit the limit itself, rather than the shift as a whole
		case limit.ResourceLimit() && own && (err == nil || i == last && !whole.cut):
			out[i].again, out[i].seen = 1, batch.Estimate{Adds: rowLimit, Takes: rowLimit}
			if limit == build.StatusTimeout {
				out[i].outran = log.Took
			}
		case limit.ResourceLimit():
			out[i].again = max(1, rows-1)
		case err != nil, is.Verdict == assurance.NotReproducible && whole.Build.RowChecks == nil: // up to version 8 of the rules, only whole results are compared
			out[i].again = max(1, rows/4)
		case !logged, is.Meets(assurance.Order{Provisional: whole.Final != nil}) != nil:
			out[i].again = 1
		default:
			out[i].answer = Answer{Assurance: is, Manifest: results[i], Build: whole.Build, Row: i, log: log.Text}
			if whole.runs != nil {
				out[i].answer.run = &whole.runs[i]
			}
		}
	}
	return out
}

// rowLogs returns the log and the run time of each action that ran in a shift (one build that runs a batch of actions),
// by the action's index. The result `last` is the index of the action that may have ended the shift, or -1.
func (a Answer) rowLogs() (ran map[int]action.RowLog, last int) {
	if a.runs == nil {
		return action.ReadRowLogs(a.log)
	}
	ran, last = map[int]action.RowLog{}, -1
	for i := range a.runs {
		if took := min(a.runs[i].TookMillis, build.MaxTimeoutMillis); took > 0 {
			ran[i] = action.RowLog{Took: time.Duration(took) * time.Millisecond}
		}
		if a.runs[i].EndedShift {
			last = i
		}
	}
	return ran, last
}
