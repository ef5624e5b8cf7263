package pipeline

import (
	"context"
	"fmt"
	"time"

	"gavel/api/action"
	"gavel/internal/assurance"
	"gavel/internal/assured"
	"gavel/internal/reapi/batch"
	"gavel/raftfsm/build"
)

// shiftMillis is the time limit of a shift whose rows together have a longer one. A shift usually takes two seconds
// at most, and stakes follow the limit.
const shiftMillis = 3 * action.RowMillis

// groupOf returns what the actions of one shift have in common.
func groupOf(a Action) string {
	return fmt.Sprintf("%s %x %t %t", a.Action.Root, a.builder, a.provisional, a.verified)
}

// inShift returns how many rows their shift has, or 0 for a lone action. One with a direct answer always needs a shift.
func inShift(rows []*row) int {
	if len(rows) == 1 && rows[0].builder == (build.ID{}) {
		return 0
	}
	return len(rows)
}

// shiftOf returns the action that stands for rows.
func shiftOf(rows []*row) (Action, error) {
	first := rows[0]
	if inShift(rows) == 0 {
		return first.Action, nil
	}
	var of []*action.Action
	for _, r := range rows {
		of = append(of, r.Action.Action)
	}
	a, blobs, err := action.NewShiftWithin(of, shiftMillis)
	if err != nil {
		return Action{}, err
	}
	p := &Prepared{Action: a, Blobs: blobs}
	for d := range blobs {
		if d != a.Digest && d != a.Command && d != a.InputRoot { // the file in the input root
			p.InputBytes += d.Size
		}
	}
	for _, r := range rows {
		p.InputBytes += r.InputBytes
		for d, raw := range r.Blobs {
			if d != r.Action.Action.Digest && d != r.Action.Action.Command { // the shift has these two
				blobs[d] = raw
			}
		}
	}
	return Action{Prepared: p, provisional: first.provisional, verified: first.verified, builder: first.builder, Progress: func(p Progress) {
		p.Shared = true
		for _, r := range rows {
			r.report(p)
		}
	}}, nil
}

// split divides the answer of a shift; rows is 0 for a lone action. A row that hit a limit, or whose own result is not
// good enough, is tried again alone. One that ends the whole shift is the last in the log. If nothing says which row
// has failed the shift, all are tried again in smaller ones.
func split(ctx context.Context, store *blobs, whole Answer, rows int) []outcome {
	if rows == 0 {
		return []outcome{{answer: whole, seen: batch.Estimate{Adds: whole.Took(), Takes: whole.Took()}}}
	}
	out := make([]outcome, rows)
	printed, last := action.ReadRowLogs(whole.log)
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
			is = assured.OfRow(whole.Build, i)
		}
		if logged {
			out[i].seen = batch.Estimate{Adds: time.Duration(float64(log.Took) / atOnce), Takes: max(log.Took, time.Millisecond)}
		}
		limit := whole.Manifest.Status
		if err == nil {
			limit = results[i].Status
		}
		const rowLimit = action.RowMillis * time.Millisecond
		switch own := limit == build.StatusOOM || log.Took >= rowLimit/2; { // else it is the shift's time that ran out
		case limit.ResourceLimit() && own && (err == nil || i == last && !whole.cut):
			out[i].again, out[i].seen = 1, batch.Estimate{Adds: rowLimit, Takes: rowLimit}
		case limit.ResourceLimit():
			out[i].again = max(1, rows-1)
		case err != nil, is.Verdict == assurance.NotReproducible && whole.Build.RowChecks == nil: // rules 8 and older compare only whole results
			out[i].again = max(1, rows/4)
		case !logged, is.Meets(assurance.Order{Provisional: whole.Final != nil}) != nil:
			out[i].again = 1
		default:
			out[i].answer = Answer{Assurance: is, Manifest: results[i], Build: whole.Build, Row: i, log: log.Text}
		}
	}
	return out
}
