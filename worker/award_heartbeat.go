package worker

import (
	"context"
	"log/slog"
	"time"

	"gavel/internal/base/retry"
	"gavel/raftfsm/build"
)

// heartbeat tells the farm regularly that this worker is still working on an assignment.
type heartbeat struct {
	cluster Farm
	log     *slog.Logger
}

// failoverTime is the time that a worker needs to notice that its coordinator's machine is down and to
// reach another coordinator. Heartbeats are sent at least this long before the assignment would expire, if the
// timeout allows.
const failoverTime = 3300 * time.Millisecond

// soonBeat is the delay before the first heartbeat of an assignment that may expire soon. Most
// deliveries finish sooner and need no heartbeat.
const soonBeat = 100 * time.Millisecond

// retryBeat is the longest pause after a heartbeat that did not reach the farm. After an outage the farm waits only a few
// seconds for its workers, however long their timeout is.
const retryBeat = time.Second

// beatEvery returns the time between two heartbeats. This is a third of the timeout, or less if the worker
// would otherwise have no time to switch to another coordinator (see failoverTime). If that would mean more than one
// heartbeat a second, the interval stays at a third, because each heartbeat adds a permanent entry to the
// farm's log.
func beatEvery(timeout time.Duration) time.Duration {
	if spare := timeout - failoverTime; spare >= time.Second {
		return min(timeout/3, spare)
	}
	return max(timeout/3, 10*time.Millisecond)
}

// start sends a heartbeat at least three times in each timeoutMillis until `stop` is called.
// `stop` waits until the last heartbeat has ended. If soon is set, the first heartbeat is sent
// after soonBeat. Set soon for assignments that may be about to expire.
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
		for wait := first; retry.Pause(ctx, wait); {
			wait = every
			err := h.sendOne(ctx, buildID, assignment, lasts-every)
			if err == nil || ctx.Err() != nil {
				continue
			}
			h.log.Warn("assignment not renewed", "build", full(buildID), "lease", short(assignment), "why", err)
			if !refused(err) {
				wait = min(every, retryBeat)
			}
		}
	}()
	return func() {
		cancel()
		<-ended
	}
}

// sendOne sends one heartbeat. It gives up early enough for another try, perhaps through another
// coordinator, before the assignment expires.
func (h heartbeat) sendOne(ctx context.Context, buildID, assignment build.ID, left time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, max(left, time.Second))
	defer cancel()
	_, err := h.cluster.Do(ctx, build.TypeHeartbeat, &build.LeaseRef{Build: buildID, Lease: assignment})
	return err
}
