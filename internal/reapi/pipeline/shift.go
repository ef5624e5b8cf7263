package pipeline

import (
	"fmt"

	"gavel/api/action"
	"gavel/raftfsm/build"
)

// shiftMillis is the time limit of a shift whose rows together have a longer one. A shift usually takes two seconds
// at most, and stakes follow the limit.
const shiftMillis = 3 * action.RowMillis

// groupOf returns what the actions of one shift have in common.
func groupOf(a Action, limits build.Size) string {
	return fmt.Sprintf("%q %q %s %t %t %x %t %t %v", a.Place.Pool, a.Place.Kind, a.Action.Root, a.Action.Annexed, a.Action.Test, a.builder, a.provisional, a.verified, limits)
}

// isTest reports whether an action is a test, or a shift of tests.
func (a Action) isTest() bool { return a.tests || a.Action.Test }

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
	p := &Prepared{Action: a, Blobs: blobs, Place: first.Place}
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
	return Action{Prepared: p, rows: of, tests: first.isTest(), provisional: first.provisional, verified: first.verified, builder: first.builder, Progress: func(p Progress) {
		p.Shared = true
		for _, r := range rows {
			r.report(p)
		}
	}}, nil
}
