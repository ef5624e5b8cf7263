package lineageindex

import (
	"context"
	"time"

	"gavel/internal/base/retry"
)

// waitContext returns a context that ends after limit, or as soon as hopeless returns true. It calls hopeless once per
// hopePause.
func waitContext(ctx context.Context, limit time.Duration, hopeless func() bool) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	go func() {
		for retry.Pause(ctx, hopePause) {
			if hopeless() {
				cancel()
			}
		}
	}()
	return ctx, cancel
}

// logWaitContext returns a context that limits a query's wait for the log and the index. The context ends early if the disk is full,
// because the log and the index cannot grow then. The client should then ask another coordinator.
func (q *question) logWaitContext() (context.Context, context.CancelFunc) {
	return waitContext(q.ctx, askTimeout, func() bool { return q.Full != nil && q.Full() })
}

// awaitIndex waits until the index has every build that has settled in this coordinator's farm state.
func (q *question) awaitIndex() error {
	ctx, cancel := q.logWaitContext()
	defer cancel()
	return q.indexed(ctx, askTimeout)
}
