package lineageindex

import (
	"context"
	"time"

	"gavel/internal/base/retry"
)

// waiting returns a context that ends after limit, or as soon as hopeless returns true. It calls hopeless once per
// hopePause.
func waiting(ctx context.Context, limit time.Duration, hopeless func() bool) (context.Context, context.CancelFunc) {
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

// forLog returns a context that limits a query's wait for the log and the index. The context ends early if the disk is full,
// because the log and the index cannot grow then. The client should then ask another coordinator.
func (q *question) forLog() (context.Context, context.CancelFunc) {
	return waiting(q.ctx, askPatience, func() bool { return q.Full != nil && q.Full() })
}

// awaitIndex waits until the index has every build that has settled in this coordinator's farm state.
func (q *question) awaitIndex() error {
	ctx, cancel := q.forLog()
	defer cancel()
	return q.indexed(ctx, askPatience)
}
