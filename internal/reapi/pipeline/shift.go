package pipeline

import (
	"fmt"

	"gavel/api/action"
	"gavel/raftfsm/build"
)

// shiftMillis is the time limit of each shift (one build that runs a batch of short actions) that a pipeline submits.
// The limit is low because a worker must put up a larger stake for a longer limit. It is enough, because a shift
// usually takes two seconds at most.
const shiftMillis = 3 * action.RowMillis

// groupOf returns a key that is equal for actions that may be batched into one build.
func groupOf(a Action, limits build.Size) string {
	return fmt.Sprintf("%q %q %s %t %x %t %t %v", a.Place.Pool, a.Place.Kind, a.Action.Root, a.Action.Test, a.builder, a.provisional, a.verified, limits)
}

func (a Action) isTest() bool { return a.tests || a.Action.Test }

// inShift returns how many actions are submitted as a shift (one build that runs a batch of actions). That is
// len(rows), or 0 if there is only one action and it is submitted as a plain build. An action that got a direct answer
// always needs a shift, even if it is alone.
func inShift(rows []*row) int {
	if len(rows) == 1 && rows[0].builder == (build.ID{}) {
		return 0
	}
	return len(rows)
}

// shiftOf returns the single action to submit to the farm for the given queued actions. That is a shift, an action that
// runs all of them as a batch. A lone action is returned as it is, unless it got a direct answer.
func shiftOf(rows []*row) (Action, error) {
	first := rows[0]
	if inShift(rows) == 0 {
		return first.Action, nil
	}
	var of []*action.Action
	for _, r := range rows {
		of = append(of, r.Action.Action)
	}
	a, blobs, err := action.NewShift(of, shiftMillis)
	if err != nil {
		return Action{}, err
	}
	p := &Prepared{Action: a, Blobs: blobs, Place: first.Place}
	for d := range blobs {
		if d != a.Digest && d != a.Command && d != a.InputRoot { // d is the file that lists the shift's rows
			p.InputBytes += d.Size
		}
	}
	for _, r := range rows {
		p.InputBytes += r.InputBytes
		for d, raw := range r.Blobs {
			if d != r.Action.Action.Digest && d != r.Action.Action.Command { // skip the action and its command, because the file that lists the rows contains both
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
