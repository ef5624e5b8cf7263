package lineageindex

import (
	"context"
	"time"

	"gavel/internal/base/retry"
)

// waiting returns a context that ends after limit, or when hopeless returns true. hopeless is called every hopePause.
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

// forLog limits how long a question waits for the log and the index. Neither grows while the disk is full, and the
// caller should then ask another coordinator.
func (q *question) forLog() (context.Context, context.CancelFunc) {
	return waiting(q.ctx, askPatience, func() bool { return q.Full != nil && q.Full() })
}

// awaitIndex returns when the index has all builds that have settled in this coordinator's farm state.
func (q *question) awaitIndex() error {
	ctx, cancel := q.forLog()
	defer cancel()
	return q.indexed(ctx, askPatience)
}
