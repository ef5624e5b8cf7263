package worker

import (
	"context"
	"log/slog"
	"time"

	"gavel/internal/retry"
	"gavel/raftfsm/build"
)

// heartbeat tells the farm regularly that this worker still works on an assignment.
type heartbeat struct {
	cluster Farm
	log     *slog.Logger
}

// outage is how much of an assignment's timeout is left when a heartbeat is sent. In that time a worker notices that
// its coordinator's machine has vanished, and reaches another.
const outage = 3300 * time.Millisecond

// soonBeat is longer than most deliveries take, which then need no heartbeat.
const soonBeat = 100 * time.Millisecond

// beatEvery is the time between two heartbeats: a third of the timeout, or less if that leaves time for
// an outage. Each heartbeat stays in the farm's log, so timeouts too short for an outage get no more.
func beatEvery(timeout time.Duration) time.Duration {
	if spare := timeout - outage; spare >= time.Second {
		return min(timeout/3, spare)
	}
	return max(timeout/3, 10*time.Millisecond)
}

// start sends a heartbeat at least three times in each timeoutMillis until stop is called. stop
// waits until the last heartbeat has ended. With soon the first is sent after soonBeat, for
// assignments that may be about to expire.
func (h heartbeat) start(ctx context.Context, buildID, assignment build.ID, timeoutMillis int64, soon bool) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan struct{})
	lasts := time.Duration(timeoutMillis) * time.Millisecond
	every := beatEvery(lasts)
	first := every
	if soon {
		first = min(soonBeat, every/4)
	}
	go func() {
		defer close(ended)
		for wait := first; retry.Pause(ctx, wait); wait = every {
			if err := h.once(ctx, buildID, assignment, lasts-every); err != nil && ctx.Err() == nil {
				h.log.Warn("assignment not renewed", "build", full(buildID), "lease", short(assignment), "why", err)
			}
		}
	}()
	return func() {
		cancel()
		<-ended
	}
}

// once sends one heartbeat. It gives up early enough for another try, perhaps through
// another coordinator, before the assignment expires.
func (h heartbeat) once(ctx context.Context, buildID, assignment build.ID, left time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, max(left, time.Second))
	defer cancel()
	_, err := h.cluster.Do(ctx, build.TypeHeartbeat, &build.LeaseRef{Build: buildID, Lease: assignment})
	return err
}
