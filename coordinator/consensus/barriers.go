package consensus

import (
	"context"
	"time"
)

// barriers bounds how many entries without commands this node asks for. Anybody can cause a barrier,
// by a token that is no good or the id of a build that does not exist, and each entry stays in the log
// for ever. Barriers that wait share one entry, also with commands, which never wait for them.
type barriers struct {
	hurry chan struct{} // buffered; signals that a call was queued which must not wait
	spent time.Time     // until when earlier barriers have used their share; only used by hold
}

// queued is told of each call that was queued.
func (b *barriers) queued(c *call) {
	if c.mayWait() {
		return
	}
	select {
	case b.hurry <- struct{}{}:
	default:
	}
}

// hold returns when the entry that begins with a call may be proposed.
func (b *barriers) hold(ctx context.Context, first *call) {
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

// mayWait reports whether a call is a barrier of this node. One that was forwarded has waited at its own.
func (c *call) mayWait() bool { return len(c.commands) == 0 && !c.direct }
