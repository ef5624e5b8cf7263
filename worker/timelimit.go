package worker

import (
	"context"
	"time"

	"gavel/sandbox"
)

// timeExtendingRunner is a runner that extends a command's time limit by the time lost to builds in extra
// slots, so that those builds never cause a timeout. The farm allows for this with a grace period after the
// limit. A command at the lowest priority loses time to every other process, and all that time is added too.
// This is safe because the farm's deadline for a rebuild starts only when the rebuild is due, and restarts
// when the rebuild gets a slot.
type timeExtendingRunner struct {
	sandbox.Runner
	neighbours *neighbourTracker
}

// Run implements sandbox.Runner. s.Limits must have its defaults filled in.
func (f timeExtendingRunner) Run(ctx context.Context, s sandbox.Spec) (sandbox.Result, error) {
	spare := time.Duration(0) // the delay that this command can afford; 0 holds back new extra slots, but not those already in use
	if s.Limits.Timeout() >= sharedLeast || s.Yield != nil {
		spare = lostMost
	}
	t := f.neighbours.begin(s.Limits, spare)
	defer t.end()
	if waited := s.Lost; waited != nil { // both measure the same delay
		s.Lost = func() time.Duration { return max(t.lost(), waited()) }
	} else {
		s.Lost = t.lost
	}
	if s.Yield != nil {
		var stop func() bool
		s.Lost, stop = f.neighbours.withWait(s.Lost, s.Yield)
		defer stop()
	}
	return f.Runner.Run(ctx, s)
}
