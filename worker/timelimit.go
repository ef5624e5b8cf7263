package worker

import (
	"context"
	"time"

	"gavel/sandbox"
)

// forgiving is a runner that extends a command's time limit by the time that the command
// lost to builds in extra slots, so that none hits its limit because of them. The farm
// allows for this: an assignment is valid for the limit and a grace.
type forgiving struct {
	sandbox.Runner
	neighbours *neighbours
}

// Run implements sandbox.Runner. The limits in s must be complete.
func (f forgiving) Run(ctx context.Context, s sandbox.Spec) (sandbox.Result, error) {
	spare := time.Duration(0) // no new extra slot is given beside it; the limit still grows by what running ones cost
	if s.Limits.Timeout() >= sharedLeast {
		spare = lostMost
	}
	t := f.neighbours.begin(s.Limits, spare)
	defer t.end()
	s.Lost = t.lost
	return f.Runner.Run(ctx, s)
}
