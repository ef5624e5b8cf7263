package lineageindex

import (
	"context"
	"time"

	"gavel/internal/base/retry"
)

// waiting returns a context that ends after limit. It ends earlier if hopeless, which is asked every hopePause, says so.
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

// forLog bounds the wait of a question for the log and the index. Neither grows on a full disk, and the caller then
// does better to ask another coordinator.
func (q *question) forLog() (context.Context, context.CancelFunc) {
	return waiting(q.ctx, askPatience, func() bool { return q.Full != nil && q.Full() })
}

// awaitIndex returns when the index has all builds that have settled in this coordinator's farm state.
func (q *question) awaitIndex() error {
	ctx, cancel := q.forLog()
	defer cancel()
	return q.indexed(ctx, askPatience)
}
