package consensus

import (
	"context"
	"time"

	"gavel/internal/base/retry"
)

// barriers limits the rate at which this node proposes barriers. A barrier is a Raft entry without
// commands, which a node uses to catch up before it answers. The limit is needed because any client can
// cause a barrier, by sending an invalid token or an unknown build id, and each barrier adds an entry to
// the log. Barriers that wait at the same time share one entry. That entry may also carry commands, but
// the limit never delays commands.
type barriers struct {
	hurry chan struct{} // buffered; signals that a queued call must not wait
	spent time.Time     // rate limiter: each barrier moves this time forward; used only by awaitTurn
}

// queued must be called for each call that enters the proposal queue. If the rate limit may not delay the call, queued
// wakes the goroutine that is waiting for the limit.
func (b *barriers) queued(c *call) {
	if c.mayWait() {
		return
	}
	retry.Wake(b.hurry)
}

// awaitTurn waits until the entry that starts with the call `first` may be proposed.
func (b *barriers) awaitTurn(ctx context.Context, first *call) {
	if !first.mayWait() {
		return
	}
	now := time.Now()
	if b.spent.Before(now) {
		b.spent = now
	}
	if wait := b.spent.Sub(now) - barrierBurst*barrierEvery; wait > 0 {
		turn := time.NewTimer(wait)
		defer turn.Stop()
		select {
		case <-turn.C:
		case <-b.hurry:
			return
		case <-ctx.Done():
		}
	}
	b.spent = b.spent.Add(barrierEvery)
}

// mayWait reports whether the rate limit may delay a call, which is true only for this node's own
// barriers. A forwarded barrier has already waited at the node that sent it.
func (c *call) mayWait() bool { return len(c.commands) == 0 && !c.direct }
