package worker

import (
	"context"
	"time"

	"gavel/sandbox"
)

// forgiving is a runner that extends a command's time limit by the time that the command
// lost to builds in extra slots, so that none hits its limit because of them. The farm
// allows for this: an assignment is valid for the limit and a grace. A command at the lowest
// priority loses time to every other process, and all of that is added: the farm bounds a rebuild
// only from when it is due, and again from when it has its slot.
type forgiving struct {
	sandbox.Runner
	neighbours *neighbours
}

// Run implements sandbox.Runner. The limits in s must be complete.
func (f forgiving) Run(ctx context.Context, s sandbox.Spec) (sandbox.Result, error) {
	spare := time.Duration(0) // no new extra slot is given beside it; the limit still grows by what running ones cost
	if s.Limits.Timeout() >= sharedLeast || s.Yield != nil {
		spare = lostMost
	}
	t := f.neighbours.begin(s.Limits, spare)
	defer t.end()
	s.Lost = t.lost
	if s.Yield != nil {
		var stop func() bool
		s.Lost, stop = f.neighbours.withWait(t.lost, s.Yield)
		defer stop()
	}
	return f.Runner.Run(ctx, s)
}
